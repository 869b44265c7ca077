"""Makes one call as the client of an agent does, and prints the answer: TOOL, and its arguments as JSON."""

import asyncio
import json
import os
import sys

from mcp import Client, StdioServerParameters

tool, arguments = sys.argv[1:]
server = StdioServerParameters(
    command="countersign", args=["mcp", "--apply", "--edit", "--trusted", "."], env=dict(os.environ)
)


async def call():
    async with Client(server) as client:
        result = await client.call_tool(tool, json.loads(arguments))
        print(result.content[0].text, end="")
        return result.is_error


sys.exit(asyncio.run(call()))
