/** Runs the stages of the custody report for the comparison of encryption options. */

import type { CompareEncryptionResponse } from '@lockholm/base/aws/shapes/lockholm/custody';
import { Collector } from '../collect/index.ts';
import { evaluateOptions, type ReporterParts } from '../evaluate/index.ts';
import { comparisonTable, warningText } from '../present/index.ts';

export async function compareEncryption(sources: ReporterParts): Promise<CompareEncryptionResponse> {
  const collector = await Collector.open(sources);
  return {
    ...comparisonTable(await evaluateOptions(sources, collector)),
    Warnings: collector.warnings.map(warningText),
  };
}
