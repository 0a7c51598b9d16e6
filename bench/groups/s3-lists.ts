/** Lists all versions of many keys, as backup and mirroring tools do. */
import { hash } from 'node:crypto';
import { Agent } from 'node:http';
import { measureTurn, spanOf } from '../harness/measure.ts';
import { s3Message, send, wireRequest } from '../harness/requests.ts';
import { logProgress } from '../harness/workbench.ts';
import type { Trial } from './group.ts';
import type { Bucket } from './s3-bucket.ts';

const KEYS = 100_000;
/** Keys that are overwritten, so that they have an older version. */
const OVERWRITTEN = KEYS / 10;
const PAGE = 1000;
const UPLOADS_AT_ONCE = 64;

const keyOf = (index: number): string => `folder-${index % 10}/key-${String(index).padStart(6, '0')}`;
const keys: readonly string[] = Array.from({ length: KEYS }, (_, index) => keyOf(index)).sort();
const nameOf = (bucket: Bucket): string => `${bucket.name}-versions`;

const put = async (bucket: Bucket, all: readonly string[]): Promise<void> => {
  const agent = new Agent({ keepAlive: true });
  const target = { ...bucket.target, agent };
  const left = all.values();
  const work = async () => {
    for (const key of left)
      (
        await send(target, s3Message('PUT', `/${nameOf(bucket)}/${key}`, bucket.headers), Buffer.from('x'))
      ).resume();
  };
  await Promise.all(Array.from({ length: UPLOADS_AT_ONCE }, work));
  agent.destroy();
};

const pathsOf = (bucket: Bucket): readonly string[] =>
  Array.from({ length: KEYS / PAGE }, (_, page) => {
    const marker = page === 0 ? '' : `&key-marker=${encodeURIComponent(keys[page * PAGE - 1] ?? '')}`;
    return `/${nameOf(bucket)}?versions=${marker}`;
  });

const fill = async (bucket: Bucket): Promise<void> => {
  logProgress(`${bucket.name}: storing ${KEYS} keys`);
  const { target } = bucket;
  (await send(target, s3Message('PUT', `/${nameOf(bucket)}`))).resume();
  const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  const md5 = { 'content-md5': hash('md5', versioning, 'base64') };
  (
    await send(target, s3Message('PUT', `/${nameOf(bucket)}?versioning=`, md5), Buffer.from(versioning))
  ).resume();
  await put(bucket, keys);
  await put(bucket, keys.slice(0, OVERWRITTEN));
  const text = (await (await send(target, s3Message('GET', pathsOf(bucket)[0] ?? ''))).toArray()).join('');
  if (text.split('<Version>').length - 1 !== PAGE)
    throw new Error(`${bucket.name} returned the wrong listing`);
};

/**
 * Fills a versioned bucket on each server, and returns a trial in which each request lists 1,000 versions.
 */
export const listTrial = async (buckets: readonly Bucket[]): Promise<Trial> => {
  for (const bucket of buckets) await fill(bucket);
  return {
    operation: 'ListObjectVersions',
    connections: 1,
    subjects: buckets.map((bucket) => ({
      name: bucket.name,
      async turn(seconds) {
        const { target, pid } = bucket;
        const heads = await Promise.all(
          pathsOf(bucket).map((path) => wireRequest(target, s3Message('GET', path))),
        );
        const requests = heads.map((head) => ({ bytes: head.toString('base64') }));
        const plan = { ...spanOf(seconds), host: '127.0.0.1', port: target.port, connections: 1, requests };
        return measureTurn('load.ts', plan, { server: pid });
      },
    })),
  };
};
