/** Reads everything in the bucket that the customer's own server uses, and looks for lines of the file. */
import assert from 'node:assert/strict';
import { GetObjectCommand, ListObjectsV2Command } from '@aws-sdk/client-s3';
import { PROVIDERS_BUCKET as Bucket } from '../common/arrangement.ts';
import type { Server } from '../common/server.ts';
import type { TourFile } from '../common/tour-file.ts';
import { clientsOf } from '../tenant/clients.ts';
import type { Attempt } from './attempt.ts';

export async function askBucket(provider: Server, { bytes, lines }: TourFile): Promise<Attempt> {
  const { s3, close } = clientsOf(provider);
  const { Contents = [] } = await s3.send(new ListObjectsV2Command({ Bucket }));
  const parts = await Array.fromAsync(Contents, async ({ Key }) => {
    const { Body } = await s3.send(new GetObjectCommand({ Bucket, Key }));
    return (await Body?.transformToByteArray()) ?? new Uint8Array();
  });
  close();
  const content = Buffer.concat(parts);
  assert.ok(content.length >= bytes.length, 'the bucket does not have the file');
  return { got: lines.some((line) => content.includes(line)) ? ['use'] : [] };
}
