"""Calls the server with the official client, in the protocol before 2026-07-28 and in that one. Arguments:
`stdio` and the program, or an address and the header that authorizes."""

import asyncio
import os
import sys

import httpx2
from mcp import Client, StdioServerParameters
from mcp.client.streamable_http import streamable_http_client

where, what = sys.argv[1:]


def server():
    if where == "stdio":
        return StdioServerParameters(command=what, args=["mcp"], env=dict(os.environ))
    return streamable_http_client(where, http_client=httpx2.AsyncClient(headers={"Authorization": what}))


async def ask(mode):
    async with Client(server(), mode=mode) as client:
        assert len((await client.list_tools()).tools) == 12
        # The client checks structured content against the schema of the tool.
        assert (await client.call_tool("object_list", {})).structured_content["objects"]
        wrong = await client.call_tool("plan_status", {"approved": True})
        assert wrong.is_error, wrong
        status = await client.call_tool("plan_status", {"plan": "change"})
        assert not status.is_error, status
        print(client.session.protocol_version, status.content[0].text.split()[1])


for mode in ["legacy", "auto"]:
    asyncio.run(ask(mode))
