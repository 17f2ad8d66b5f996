// The official MCP client, as its documentation shows it: node agent.mjs URL TEXT...
// It adds each text as a note, then picks one, and prints the tools' answers.
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';

const [url, ...texts] = process.argv.slice(2);
const client = new Client({ name: 'agent', version: '1.0.0' });
await client.connect(new StreamableHTTPClientTransport(new URL(url)));

async function call(name, input) {
  const { content } = await client.callTool({ name, arguments: input });
  console.log(content[0].text);
}

for (const text of texts) await call('add_note', { text });
await call('pick_note', {});
await client.close();
