/** A bucket in memory. During the test, every BucketClient of this process uses it. */
import { buffer } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { NO_PROXIES } from '../../src/base/net/proxy.ts';
import { BucketClient } from '../../src/platform/bucket/client.ts';
import { BucketError } from '../../src/platform/bucket/errors.ts';

export function useMemoryBucket(t: TestContext) {
  const objects = new Map<string, Buffer>();
  /** `before` precedes each read and write of an object, and can fail it. */
  const faults = { before(_key: string): void {} };
  const methods = {
    async put(key: string, content: Buffer | AsyncIterable<Buffer>, { ifAbsent = false } = {}) {
      const bytes = Buffer.isBuffer(content) ? content : await buffer(content);
      faults.before(key);
      if (ifAbsent && objects.has(key)) return false;
      objects.set(key, bytes);
      return true;
    },
    async *read(key: string, { start = 0, end = Infinity }) {
      faults.before(key);
      const bytes = objects.get(key);
      if (bytes === undefined) throw new BucketError('missing', key);
      yield bytes.subarray(start, end);
    },
    async *list(under = '') {
      for (const [key, { length }] of [...objects]) if (key.startsWith(under)) yield { key, size: length };
    },
    get: async (key: string) => objects.get(key),
    size: async (key: string) => objects.get(key)?.length,
    remove: async (key: string) => void objects.delete(key),
    checkAccess: async () => undefined,
  };
  for (const [name, method] of Object.entries(methods))
    t.mock.method(BucketClient.prototype, name as keyof typeof methods, method);
  const settings = {
    url: 's3://bucket/prefix',
    endpoint: 'http://127.0.0.1:1',
    proxies: NO_PROXIES,
    ca: null,
    credentials: null,
  };
  return { objects, faults, settings, client: new BucketClient(settings) };
}
