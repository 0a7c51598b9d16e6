/** Whatever the input, a parser returns a value or throws the error that its callers expect. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rounds, sample, seeded } from '../support/random.ts';
import { hex, readVectors } from '../support/vectors.ts';
import { mutate } from './mutate.ts';
import { parsers } from './parsers.ts';

interface Finding {
  readonly parser: string;
  readonly catches: string;
  readonly input: string;
}

const SEED = process.env.FUZZ_SEED ?? 'fixed';

async function assertHandled(parser: string, input: Buffer): Promise<void> {
  const { parse, isRefusal } = parsers[parser] ?? assert.fail(`there is no parser "${parser}"`);
  try {
    await parse(Buffer.from(input));
  } catch (cause) {
    if (isRefusal(cause)) return;
    const finding: Finding = { parser, catches: String(cause), input: input.toString('hex') };
    throw new Error(`Fix this, and add it to test/vectors/fuzz.json: ${JSON.stringify(finding)}`, { cause });
  }
}

for (const [name, { seeds, parse }] of Object.entries(parsers))
  test(`${name} (seed ${SEED})`, async () => {
    for (const seed of seeds)
      assert.notEqual(await parse(Buffer.from(seed)), undefined, `${seed} is not valid`);
    const random = seeded(`${SEED} ${name}`);
    for (let left = rounds(sample(500 + 20 * seeds.length)); left > 0; left--)
      await assertHandled(name, mutate(random.pick(seeds), random));
  });

for (const { parser, catches, input } of readVectors<{ findings: Finding[] }>('fuzz').findings)
  test(`${parser}: ${catches}`, () => assertHandled(parser, hex(input)));
