/** The bucket that the S3 benchmarks use. */
import type { Message, Target } from '../harness/requests.ts';

/** A bucket on one of the servers, with the headers that select the encryption of its objects. */
export interface Bucket {
  readonly name: string;
  readonly pid: number;
  readonly target: Target;
  readonly headers: Message['headers'];
  readonly isS3: boolean;
}
