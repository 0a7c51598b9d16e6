/** The rows of the operation table. Every operation is on the account and Region. */
import type { Call } from '../../core/call.ts';
import type { Tagging } from './tagging.ts';

export interface TaggingRow<Input = unknown, Output = unknown> {
  readonly action: `tag:${string}`;
  readonly readOnly: boolean;
  /** Input members that CloudTrail shows as request parameters. */
  readonly audit: readonly string[];
  run(input: Input, call: Call, tagging: Tagging): Promise<Output>;
}

/** Defines an operation. Its types are checked here, then erased so that all rows fit one table. */
export const operation = <Input, Output>(row: TaggingRow<Input, Output>): TaggingRow => row as TaggingRow;
