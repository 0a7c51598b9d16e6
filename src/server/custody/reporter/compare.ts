/** Runs the stages of the custody report for the comparison of encryption options. */

import type { CompareEncryptionResponse } from '../../../base/aws/shapes/lockholm/custody.ts';
import { Collector } from '../collect/index.ts';
import { evaluateOptions } from '../evaluate/ask/compare.ts';
import type { ReporterParts } from '../evaluate/parts.ts';
import { comparisonTable } from '../present/answer/comparison.ts';
import { warningText } from '../present/notes/collector-notes.ts';

export async function compareEncryption(sources: ReporterParts): Promise<CompareEncryptionResponse> {
  const collector = await Collector.open(sources);
  return {
    ...comparisonTable(await evaluateOptions(sources, collector)),
    Warnings: collector.warnings.map(warningText),
  };
}
