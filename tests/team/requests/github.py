"""GitHub's REST API for comments, as its description has it: what does not fit that is refused and
written down. The first request meets a rate limit, and a page has one comment. Prints its port; ends with its
standard input."""

import json
import os
import re
import ssl
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

import jsonschema

description, certificate, log = sys.argv[1:]
with open(description, encoding="utf-8") as file:
    PATHS = json.load(file)["paths"]
# Somebody's, which quotes the mark of ours.
COMMENTS = [{"id": 7, "body": "<!-- countersign -->", "user": {"type": "User"}}]


def operation(method, path):
    """The operation of a request and the values of its path."""
    for template, operations in PATHS.items():
        names = re.findall(r"{(\w+)}", template)
        found = re.fullmatch(re.sub(r"{\w+}", "([^/]+)", template), path)
        if found and method.lower() in operations:
            return operations[method.lower()], dict(zip(names, found.groups()))
    raise ValueError(f"{method} {path} is not in the description")


def parameter(known, text):
    """A value as its schema has it."""
    value = int(text) if known["schema"]["type"] == "integer" else text
    jsonschema.validate(value, known["schema"])
    return value


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self):
        address = urlsplit(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.more_headers = {}
        try:
            assert self.headers["Authorization"] == "Bearer none"
            # Other servers than github.com have the API beneath this path.
            asked, values = operation(self.command, address.path.removeprefix("/api/v3"))
            given = {("path", name): text for name, text in values.items()}
            given |= {("query", name): text for name, text in parse_qsl(address.query)}
            known = {(one["in"], one["name"]): one for one in asked["parameters"]}
            given = {key[1]: parameter(known[key], text) for key, text in given.items()}
            if "requestBody" in asked:
                body = json.loads(body)
                schema = asked["requestBody"]["content"]["application/json"]["schema"]
                jsonschema.validate(body, schema)
            [(status, response)] = asked["responses"].items()
            example = response["content"]["application/json"]["example"]
            said = getattr(self, self.command.lower())(given, body, example)
        except Exception as error:  # pylint: disable=broad-except
            status, said = 422, {"message": f"{type(error).__name__}: {error}"}
        if not os.path.exists(log):
            status, said, self.more_headers = 429, {"message": "API rate limit exceeded"}, {"Retry-After": "1"}
        with open(log, "a", encoding="utf-8") as file:
            print(self.command, status, json.dumps(said) if status == 422 else "", file=file)
        said = json.dumps(said).encode()
        self.send_response(int(status))
        self.send_header("Content-Type", "application/json; charset=utf-8")
        self.send_header("Content-Length", str(len(said)))
        for name, value in self.more_headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(said)

    do_GET = do_POST = do_PATCH = answer

    def get(self, given, _body, example):
        page = given.get("page", 1)
        if page < len(COMMENTS):
            self.more_headers["Link"] = f'<https://{self.headers["Host"]}{urlsplit(self.path).path}?page={page + 1}>; rel="next"'
        return [example[0] | COMMENTS[page - 1]]

    def post(self, _given, body, example):
        assert len(body["body"]) <= 65536
        user = example["user"] | {"login": "github-actions[bot]", "type": "Bot"}
        COMMENTS.append({"id": 8, "user": user, **body})
        return example | COMMENTS[-1]

    def patch(self, given, body, example):
        [comment] = [comment for comment in COMMENTS if comment["id"] == given["comment_id"]]
        comment.update(body)
        return example | comment

    def log_message(self, *_):
        pass


server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(certificate)
server.socket = context.wrap_socket(server.socket, server_side=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
print(server.server_port, flush=True)
sys.stdin.read()
print(json.dumps(COMMENTS))
