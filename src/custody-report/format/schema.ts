/**
 * The JSON schema (draft 2020-12) of the custody report, as `lockholm custody report --json` prints it.
 * The report shows who can read each key, bucket or volume (each "subject"). report.ts and
 * custody-rules/answers.ts document the members.
 */

import { abilityValues, partyGroupValues, theftItemKindValues } from '@lockholm/base/aws/shapes/lockholm';
import { factDefinitions, strictObject as object } from '@lockholm/custody-rules/facts-file';
import { levels } from '@lockholm/custody-rules/levels';
import { subjectKinds } from '@lockholm/custody-rules/server-vocabulary';
import Type from 'typebox';
import { arrangements, REPORT_FORMAT, REPORT_VERSION } from '../evaluate/results.ts';

const text = Type.String();
const count = Type.Integer({ minimum: 0 });
const money = Type.Number({ minimum: 0 });
const flag = Type.Boolean();
const time = Type.String({ pattern: '^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]+Z$' });
const list = Type.Array;
const ref = (name: string) => Type.Ref(`#/$defs/${name}`);

/** Who would notice an access. */
const sight = Type.Enum(['nobody', "the operator's log only", 'the tenant independently']);
/** One minimal set of helpers with which a person or company gains access. */
const way = object({
  needs: list(object({ letter: Type.Enum(['O', 'K', 'H', 'X', 'T']), count, of: list(text) })),
  brings: Type.Enum(['locked copy', 'part', 'nothing']),
  place: Type.Optional(text),
  seenBy: sight,
});
/** The result for one actor and one question. */
const verdict = {
  text,
  answer: Type.Enum(['alone', 'needs', 'nobody on record', 'not known']),
  ways: list(ref('way')),
  inFull: list(text),
  notKnown: Type.Optional(Type.Literal(true)),
  seenBy: Type.Optional(sight),
};
/** One actor's results: can it obtain the key material (M), use the key (U), or see plaintext (P)? */
const row = object({
  actor: object({ id: text, kind: text, parties: list(text) }),
  cells: object({ M: ref('cell'), U: ref('cell'), P: ref('cell') }),
  hint: Type.Optional(text),
});
const answer = object({
  actor: text,
  name: text,
  role: text,
  group: Type.Enum(partyGroupValues),
  isMain: flag,
  level: Type.Enum(levels),
  answer: text,
  how: text,
  limit: Type.Optional(text),
  obtain: Type.Optional(Type.Enum(abilityValues)),
  use: Type.Optional(Type.Enum(abilityValues)),
  by: Type.Optional(text),
});
/** The history of one key material. */
const lineage = object({
  material: text,
  events: list(
    object({
      event: text,
      time,
      entry: text,
      holders: list(object({ place: text, under: text })),
      from: Type.Optional(object({ clusterId: text, hsmId: text, lineage: text })),
      wrappedHash: Type.Optional(text),
    }),
  ),
  // Each item is a range of `backups`: its first and last id.
  inBackups: list(list(text, { minItems: 2, maxItems: 2 })),
  outlivedByBackup: flag,
  sameAs: list(text),
  objects: Type.Optional(count),
});
/** A policy statement, grant or credential that allows a step. */
const permit = object({
  kind: text,
  on: text,
  id: text,
  position: Type.Optional(count),
  policy: Type.Optional(text),
});
const step = object({
  from: text,
  to: text,
  action: text,
  effect: Type.Enum(['reads', 'becomes', 'resource', 'account']),
  permits: list(permit),
  conditions: list(text),
  isCertain: flag,
});
const subject = object({
  kind: Type.Enum(subjectKinds),
  name: text,
  account: Type.String({ pattern: '^[0-9]{12}$' }),
  aliases: list(text),
  arrangements: list(Type.Enum(arrangements)),
  state: Type.Optional(text),
  unusable: Type.Optional(text),
  notes: list(text),
  assumptions: list(text),
  group: text,
  exposed: list(ref('exposure')),
  paths: list(object({ party: text, origin: text, steps: list(step), isCertain: flag })),
  lineage: list(ref('lineage')),
  handedOut: Type.Optional(
    object({
      ciphertexts: count,
      received: list(object({ principal: text, dataKeys: count, plaintexts: count })),
    }),
  ),
  cost: list(ref('figure')),
  monthlyUsd: { type: 'object', additionalProperties: money },
});
/**
 * The data that equivalent subjects share. `facts` are the input of the report's rules, and describe the
 * first subject, `evaluated`.
 */
const group = object({
  evaluated: { oneOf: [object({ key: text }), object({ object: text })] },
  facts: list(ref('fact')),
  factsInUse: Type.Optional(list(ref('fact'))),
  answers: list(answer),
  rows: list(ref('row')),
});

/** Returns the schema that is published as schemas/custody-report.json. */
export function reportSchema(): object {
  return {
    $schema: 'https://json-schema.org/draft/2020-12/schema',
    title: 'Custody report of Lockholm',
    ...object({
      format: { const: REPORT_FORMAT },
      version: { const: REPORT_VERSION },
      validAt: object({
        time,
        journalEntries: count,
        logHead: Type.String({ pattern: '^(?:[0-9a-f]{64})?$' }),
        checkpoint: Type.Optional(object({ note: text, key: text, time, witnesses: list(text) })),
      }),
      host: text,
      endpoint: text,
      stopped: flag,
      warnings: list(text),
      theft: Type.Optional(
        object({
          reported: time,
          permanently: text,
          remaining: list(
            object({
              account: text,
              kind: Type.Enum(theftItemKindValues),
              name: text,
              why: text,
              steps: list(text),
            }),
          ),
        }),
      ),
      custodians: list(text),
      groups: { type: 'object', additionalProperties: ref('group') },
      subjects: list(ref('subject')),
      backups: list(object({ id: text, path: text, created: time, deleted: Type.Optional(time) })),
      omitted: list(object({ name: text, reason: text, empty: flag })),
      declared: list(object({ fact: text, by: text, at: text })),
      declaredBefore: list(object({ from: time, to: time, facts: list(text) })),
      unknown: list(object({ about: text, assumed: text, names: list(text), declare: text })),
      cost: object({
        figures: list(ref('figure')),
        prices: list(object({ what: text, usd: money, per: text, read: text, source: text })),
      }),
    }),
    $defs: {
      ...factDefinitions,
      way,
      cell: object({ ...verdict, fromNextStart: Type.Optional(object(verdict)) }),
      exposure: object({
        material: text,
        parties: list(text),
        from: Type.Optional(time),
        to: Type.Optional(time),
      }),
      row,
      lineage,
      figure: object({ what: text, usd: money, how: text }),
      subject,
      group,
    },
  };
}
