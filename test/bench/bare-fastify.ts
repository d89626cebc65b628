import fastify from 'fastify';

/**
 * The reference for Meridian: a plain Fastify server that returns the same JSON without any work. `servers.ts` starts
 * it and passes a sample of both responses. It reports its address, and ends with its parent process.
 */
const [got, written] = JSON.parse(process.argv[2] ?? '[{},{}]') as [object, object];
const app = fastify();
app.get<{ Params: { key: string } }>('/kv/:key', async (request) => ({ ...got, key: request.params.key }));
app.put<{ Params: { key: string }; Body: { value: unknown } }>('/kv/:key', async (request, reply) => {
  if (request.body.value === undefined) return reply.code(400).send({});
  return { ...written, key: request.params.key };
});
const address = await app.listen({ host: '127.0.0.1', port: 0 });
process.on('disconnect', () => process.exit(0));
process.on('SIGTERM', () => process.exit(0));
process.send?.({ url: address });
