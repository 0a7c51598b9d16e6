/** The operator operation with which `custody declare` finds what is declared about a renamed machine. */

import { listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { declarationsIn, earlierHostNames } from '@lockholm/custody-report/sources/server';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';

/** Returns the names that the server's machine had before its present one. */
export const listEarlierHostNames = (rows: Rows) =>
  operatorOperation({
    name: 'ListEarlierHostNames',
    input: structure({}),
    output: structure({ Names: listOf(text) }),
    readOnly: true,
    audit: [],
    run: async () => ({ Names: earlierHostNames(await declarationsIn(rows)) }),
  });
