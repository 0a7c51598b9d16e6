/** Writes schemas/: the JSON schemas for the input and output of commands, and the API's service model. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as lockholm from '../../src/base/aws/shapes/lockholm.ts';
import { reportSchema } from '../../src/custody-report/format/schema.ts';
import { factsSchema } from '../../src/custody-rules/facts-file.ts';
import { initSchema } from '../../src/operator/init/schema.ts';
import { decisionCaseSchema } from '../../src/platform/auth/decision-case.ts';
import { botocoreModel } from './parts/botocore-model.ts';

const folder = join(import.meta.dirname, '../../schemas');
mkdirSync(folder, { recursive: true });
for (const [name, schema] of Object.entries({
  'custody-report': reportSchema(),
  'custody-facts': factsSchema(),
  'policy-decision-case': decisionCaseSchema,
  init: initSchema,
  // Packages ship this folder, and `aws configure add-model` needs the model.
  'lockholm-service': botocoreModel(lockholm, 'Answers who could read the keys and buckets of your account.'),
}))
  writeFileSync(join(folder, `${name}.json`), `${JSON.stringify(schema, null, 2)}\n`);
