import {
  count,
  isoTime,
  listOf,
  structure,
  text,
  type ValueOf,
} from '../../../../base/aws/operator-shapes.ts';
import { ServiceError } from '../../../../base/errors.ts';
import { operatorOperation } from '../../../platform/service/operator/operation.ts';
import type { StorageCheck } from '../model/storage/storage-check.ts';

export type StorageCheckDescription = ValueOf<typeof output>;

const usage = structure({ Objects: count, Bytes: count });
const output = structure(
  {
    Started: text,
    /** Absent while the check is running. */
    Ended: text,
    /** Why it ended early. */
    Failure: text,
    Total: usage,
    Done: usage,
    Damaged: count,
    /** The damaged objects. The list may be truncated; `Damaged` has the total. */
    Problems: listOf(structure({ Object: text, What: text })),
  },
  ['Ended', 'Failure'],
);

/** Starts a background check of all S3 objects. Fails with CheckInProgressException if one is running. */
export const startStorageCheck = (check: StorageCheck) =>
  operatorOperation({
    name: 'StartStorageCheck',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    audit: [],
    run(_, call) {
      if (check.start(call)) return {};
      throw new ServiceError('CheckInProgressException', 'A storage check is already running.');
    },
  });

/**
 * Returns the state of the latest check. Fails with NotFoundException if none has run since the server
 * started.
 */
export const describeStorageCheck = (check: StorageCheck) =>
  operatorOperation({
    name: 'DescribeStorageCheck',
    input: structure({}),
    output,
    readOnly: true,
    audit: [],
    run() {
      const { state } = check;
      if (state === undefined)
        throw new ServiceError('NotFoundException', 'Nothing was checked since the server started.');
      const { started, ended, failure, total, done, damaged, problems } = state;
      return {
        Started: isoTime(started),
        ...(ended !== undefined && { Ended: isoTime(ended) }),
        ...(failure !== undefined && { Failure: failure }),
        Total: { Objects: total.objects, Bytes: total.bytes },
        Done: { Objects: done.objects, Bytes: done.bytes },
        Damaged: damaged,
        Problems: problems.map(({ object, what }) => ({ Object: object, What: what })),
      };
    },
  });
