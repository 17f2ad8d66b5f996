import { randomUUID } from 'node:crypto';
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js';
import { StreamableHTTPServerTransport } from '@modelcontextprotocol/sdk/server/streamableHttp.js';
import express from 'express';
import { z } from 'zod';

const notes = [];

function getServer() {
  const server = new McpServer({ name: 'notes', version: '1.0.0' });

  server.registerTool(
    'add_note',
    { description: 'Keeps a note', inputSchema: { text: z.string() } },
    async ({ text }) => {
      const note = { id: randomUUID(), text, created: new Date().toISOString() };
      notes.push(note);
      return { content: [{ type: 'text', text: JSON.stringify(note) }] };
    },
  );

  server.registerTool('pick_note', { description: 'Picks a note by chance' }, async () => {
    const note = notes[Math.floor(Math.random() * notes.length)];
    return { content: [{ type: 'text', text: JSON.stringify(note ?? null) }] };
  });

  return server;
}

const app = express();
app.use(express.json());

app.get('/', (req, res) => {
  res.send('This server speaks MCP at /mcp');
});

app.post('/mcp', async (req, res) => {
  const server = getServer();
  const transport = new StreamableHTTPServerTransport({
    sessionIdGenerator: undefined,
    enableJsonResponse: true,
  });
  res.on('close', () => {
    transport.close();
    server.close();
  });
  await server.connect(transport);
  await transport.handleRequest(req, res, req.body);
});

app.listen(process.env.PORT || 3000);
