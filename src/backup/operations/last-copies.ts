/** The operator operations behind `lockholm backup carry-over` and `lockholm backup mark-lost`. */

import { flag, listOf, oneOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { carriedFilesShape } from '../last-copies/carry.ts';
import { isAtRisk, type LastCopy } from '../last-copies/list.ts';
import { namesFiles } from '../last-copies/records.ts';
import type { BackupParts } from '../status.ts';

/** Returns the last copies that the current chain lacks, and cannot get from the server. */
export const listLastCopies = ({ lastCopies, path, continuous, suspension }: BackupParts) =>
  operatorOperation({
    name: 'ListLastCopies',
    input: structure({}),
    output: structure(
      {
        /** The repository that the server writes to. */
        Repository: text,
        Copies: listOf(
          structure({
            Id: text,
            Kind: oneOf('image', 'disk', 'content'),
            Description: text,
            Files: carriedFilesShape,
          }),
        ),
        /** Names the copies, with the next steps. */
        Advice: text,
        /** Whether the server has yet to copy some data to its repository, and so may find more. */
        IsIncomplete: flag,
      },
      ['Repository', 'Advice'],
    ),
    readOnly: true,
    audit: [],
    async run() {
      // A chain records what it has left behind before its first recovery point, so read in this order.
      const hasBegun =
        continuous === undefined ||
        (suspension.serverAllows('production') && continuous.state.newest !== undefined);
      const left = await lastCopies.listLeftBehind();
      const copies = left.filter(isAtRisk);
      const advice = lastCopies.describe(copies);
      return {
        ...(path !== null && { Repository: path }),
        Copies: await Array.fromAsync(copies.filter(namesFiles), async (copy) => ({
          Id: copy.id,
          Kind: copy.kind,
          Description: copy.description,
          Files: await lastCopies.filesOf(copy),
        })),
        ...(advice !== undefined && { Advice: advice }),
        IsIncomplete: !hasBegun || copies.length < left.length,
      };
    },
  });

/** Gives up last copies in a former repository, or under an earlier seal. */
export const markLastCopiesLost = (parts: BackupParts) =>
  operatorOperation({
    name: 'MarkLastCopiesLost',
    input: structure({ Ids: listOf(text) }),
    output: structure({}),
    readOnly: false,
    approval: {
      describe: async ({ Ids }) => ({
        effects: (await requireLeftBehind(parts, Ids)).map(
          ({ id, place }) => `Give up the last copy of ${id} in ${place.path}, so that it can be erased.`,
        ),
        accounts: 'all',
        boundTo: [],
      }),
    },
    audit: ['Ids'],
    async run({ Ids }, call) {
      const copies = await requireLeftBehind(parts, Ids);
      // The empty commit records the call, and marks its approval as used.
      await call.commit({});
      for (const copy of copies) await parts.lastCopies.markLost(copy);
      return {};
    },
  });

async function requireLeftBehind(
  { lastCopies, path }: BackupParts,
  ids: readonly string[],
): Promise<readonly LastCopy[]> {
  // A server without a repository has left everything behind.
  const left = await (path === null ? lastCopies.list() : lastCopies.listLeftBehind());
  return ids.map((id) => {
    const copy = left.find((each) => each.id === id);
    if (copy === undefined)
      throw validationError(`No last copy of ${id} is left behind. lockholm status names those that are.`);
    return copy;
  });
}
