// Calls the server with the official client, in the protocol before 2026-07-28 and in that one. Arguments:
// `stdio` and the program, or an address and the header that authorizes.
import { Client, StreamableHTTPClientTransport } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";

const [where, what] = process.argv.slice(-2);

function transport() {
  if (where === "stdio") return new StdioClientTransport({ command: what, args: ["mcp"], env: process.env });
  const requestInit = { headers: { Authorization: what } };
  return new StreamableHTTPClientTransport(new URL(where), { requestInit });
}

for (const mode of ["legacy", "auto"]) {
  const client = new Client({ name: "test", version: "1" }, { versionNegotiation: { mode } });
  await client.connect(transport());
  const { tools } = await client.listTools();
  const wrong = await client.callTool({ name: "plan_status", arguments: { approved: true } });
  const status = await client.callTool({ name: "plan_status", arguments: { plan: "change" } });
  // The client checks structured content against the schema of the tool.
  const listed = await client.callTool({ name: "object_list", arguments: {} });
  if (!listed.structuredContent.objects.length) throw new Error(JSON.stringify(listed));
  if (tools.length !== 12 || !wrong.isError || status.isError) throw new Error(JSON.stringify([tools, wrong, status]));
  console.log(client.getNegotiatedProtocolVersion(), status.content[0].text.split(" ")[1]);
  await client.close();
}
