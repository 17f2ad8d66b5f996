import { randomBytes, randomUUID } from 'node:crypto';
import Fastify from 'fastify';

const fastify = Fastify({ logger: true });
const notes = new Map();

const schema = {
  body: {
    type: 'object',
    required: ['text'],
    properties: { text: { type: 'string' } },
  },
};

fastify.get('/', async () => ({ hello: 'world' }));

fastify.post('/notes', { schema }, async (request, reply) => {
  const note = { id: randomUUID(), text: request.body.text, created: Date.now() };
  notes.set(note.id, note);
  reply.code(201);
  return { ...note, token: randomBytes(24).toString('base64url') };
});

fastify.get('/notes', async () => [...notes.values()].slice(-10));

fastify.get('/draw', async () => {
  const order = [1, 2, 3, 4, 5, 6].sort(() => Math.random() - 0.5);
  return { order, at: new Date().toISOString() };
});

try {
  await fastify.listen({ port: process.env.PORT || 3000 });
} catch (err) {
  fastify.log.error(err);
  process.exit(1);
}
