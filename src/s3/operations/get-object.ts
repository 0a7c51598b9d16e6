import { release } from '@lockholm/base/release-buffer';
import type { Content, Range } from '../envelope/content.ts';
import { countDownload } from '../envelope/read-buffers.ts';
import { operation } from '../operation.ts';
import { answerObjectRead } from './shared/answer-object-read.ts';
import {
  type ObjectReadRequest,
  objectReadHeaders,
  objectReadParameters,
  parseObjectRead,
} from './shared/object-read.ts';

/** S3 API reference, "GetObject". */
export const getObject = operation<ObjectReadRequest>('GetObject', {
  method: 'GET',
  on: 'object',
  versionAction: 's3:GetObjectVersion',
  readOnly: true,
  headers: objectReadHeaders,
  query: objectReadParameters,
  decode: parseObjectRead,
  run: (question, target, call, s3) =>
    answerObjectRead(question, target, call, s3, async (reply, open) => {
      // Count the download against the memory budget for reads.
      using counted = countDownload(reply.range.end - reply.range.start);
      const reader = await open(reply.range);
      const headers = [...reply.headers, ...question.checksumReply(reader, reply.range)];
      return { ...reply, headers, stream: streamOf(reader, reply.range, counted) };
    }),
});

/**
 * Returns the response body. A small object is verified before the response starts, and a large one chunk by
 * chunk as it is sent.
 */
function streamOf(reader: Content, range: Range, counted: DisposableStack) {
  const chunks = reader.bytes(range) ?? reader.read(range);
  const untilClosed = counted.move();
  const close = (): Promise<void> => {
    untilClosed.dispose();
    return reader.close();
  };
  return { length: range.end - range.start, chunks, sent: release, close };
}
