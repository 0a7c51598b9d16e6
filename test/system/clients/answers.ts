/** Checks answers as they are on the wire: status, headers, and exactly the fields that are expected. */
import assert from 'node:assert/strict';
import type { RawCall, RawReply } from './raw.ts';

export type Fields = Readonly<Record<string, unknown>>;

export const uuid = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;

export const checkReply = (reply: RawReply, status: number): void => {
  assert.equal(reply.status, status, reply.body);
  assert.match(reply.headers.get('x-amzn-requestid') ?? '', uuid);
  assert.equal(reply.headers.get('content-length'), String(Buffer.byteLength(reply.body)));
  if (reply.body !== '') assert.equal(reply.headers.get('content-type'), 'application/x-amz-json-1.1');
};

export const answering = (call: RawCall) => {
  const succeed = async (operation: string, input: object): Promise<RawReply> => {
    const reply = await call(operation, input);
    checkReply(reply, 200);
    return reply;
  };
  return {
    succeed,
    /** The answer, which must have these fields and no others. */
    answer: async (operation: string, input: object, fields: readonly string[]): Promise<Fields> => {
      const { json = {} } = await succeed(operation, input);
      assert.deepEqual(Object.keys(json).sort(), [...fields].sort(), operation);
      return json;
    },
    nothing: async (operation: string, input: object): Promise<void> => {
      assert.equal((await succeed(operation, input)).body, '', operation);
    },
  };
};
