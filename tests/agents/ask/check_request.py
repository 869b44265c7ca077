"""Checks a request against the types that OpenAI and Anthropic publish with their own clients.

    check_request.py chat|messages|responses FILE
"""

import json
import sys

from pydantic import TypeAdapter

wire, file = sys.argv[1:]
with open(file) as request:
    body = json.load(request)
if wire == "chat":
    from openai.types.chat.completion_create_params import CompletionCreateParamsNonStreaming as Params
elif wire == "responses":
    from openai.types.responses.response_create_params import ResponseCreateParamsNonStreaming as Params
else:
    from anthropic.types.message_create_params import MessageCreateParamsNonStreaming as Params

adapter = TypeAdapter(Params)
# Messages are validated only when they are iterated.
list(adapter.validate_python(body)["input" if wire == "responses" else "messages"])
# The types let misspelt members pass.
known = Params.__required_keys__ | Params.__optional_keys__
unknown = set(body) - known
if unknown:
    sys.exit(f"{wire}: unknown members {sorted(unknown)}")
missing = Params.__required_keys__ - set(body)
if missing:
    sys.exit(f"{wire}: missing members {sorted(missing)}")
