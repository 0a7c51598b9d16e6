/** Writes schemas/: the JSON schemas for the input and output of commands. */
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { factsSchema } from '../../src/custody/facts-file.ts';
import { reportSchema } from '../../src/server/custody/model/schema.ts';
import { initSchema } from '../../src/server/operator/init/schema.ts';
import { decisionCaseSchema } from '../../src/server/platform/auth/decision-case.ts';

const folder = join(import.meta.dirname, '../../schemas');
mkdirSync(folder, { recursive: true });
for (const [name, schema] of Object.entries({
  'custody-report': reportSchema(),
  'custody-facts': factsSchema(),
  'policy-decision-case': decisionCaseSchema,
  init: initSchema,
}))
  writeFileSync(join(folder, `${name}.json`), `${JSON.stringify(schema, null, 2)}\n`);
// Packages ship this folder, and `aws configure add-model` needs the model.
copyFileSync(join(import.meta.dirname, '../models/lockholm.json'), join(folder, 'lockholm-service.json'));
