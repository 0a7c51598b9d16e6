import { NO_DATA } from '../envelope/content.ts';
import { operation } from '../operation.ts';
import { answerObjectRead } from './shared/answer-object-read.ts';
import {
  type ObjectReadRequest,
  objectReadHeaders,
  objectReadParameters,
  parseObjectRead,
} from './shared/object-read.ts';

/**
 * S3 API reference, "HeadObject". Except under SSE-C, it unwraps the object's encryption key only if the
 * checksum is requested.
 */
export const headObject = operation<ObjectReadRequest>('HeadObject', {
  method: 'HEAD',
  on: 'object',
  action: 's3:GetObject',
  versionAction: 's3:GetObjectVersion',
  readOnly: true,
  headers: objectReadHeaders,
  query: objectReadParameters,
  decode: parseObjectRead,
  run: (question, target, call, s3) =>
    answerObjectRead(question, target, call, s3, async (reply, open) => {
      const { start, end } = reply.range;
      const stream = { length: end - start, chunks: [], close: async () => undefined };
      if (!question.wantsChecksum) return { ...reply, stream };
      const reader = await open(NO_DATA);
      await reader.close();
      const headers = [...reply.headers, ...question.checksumReply(reader, reply.range)];
      return { ...reply, headers, stream };
    }),
});
