/** `lockholm hsm audit verify`: checks the hash chain and the signatures of an HSM's saved audit log. */

import { spkiOfPem } from '@lockholm/base/crypto/public-key';
import { decodeText } from '@lockholm/base/files/text-file';
import {
  type AuditEntry,
  type AuditProblem,
  checkAudit,
  UNSIGNED,
} from '@lockholm/keys/hsm/client/oversight';
import { identityFingerprint } from '@lockholm/keys/hsm/protocol/chain';
import type { Command } from 'commander';
import { addProfileOptions } from '../../../client/api-profile.ts';
import { type Answer, setAnswerAction } from '../../../hsm-client/answer.ts';
import { addServerOptions } from '../../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import { readInput } from '../../../terminal/file-arguments.ts';
import type { OptionsOf } from '../../../terminal/options.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { compareHeads, readHeads } from './heads.ts';

const problems: Readonly<Record<AuditProblem['problem'], string>> = {
  form: 'is not an audit log entry',
  gap: 'is missing',
  chain: 'does not follow from the one before: an entry was altered or inserted',
  signature: 'is not signed by the HSM',
};

const defineCommand = (audit: Command) =>
  addServerOptions(
    addProfileOptions(
      audit
        .command('verify')
        .argument('<file>', 'a file from `lockholm hsm audit save`', parsePath)
        .summary('Verify a saved HSM audit log offline')
        .description(
          'Verify a saved HSM audit log offline. This checks that no entry is missing or altered, and that the HSM signed each entry.',
        )
        .requiredOption(
          '--public-key <file>',
          'the HSM’s public key (PEM), from a source you trust',
          parsePath,
        )
        .option(
          '--journal',
          'also compare the file with the log heads that the server recorded in your account’s audit log',
        ),
    ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerVerify(audit: Command): void {
  setAnswerAction(defineCommand(audit), verify);
}

async function verify(options: Options, file = ''): Promise<Answer> {
  const { publicKey } = options;
  const key = spkiOf(await readInput(publicKey), publicKey);
  const lines = decodeText(await readInput(file), file)
    .split(/\r?\n/)
    .filter((line) => line !== '');
  // A complete log records all of the HSM's signing keys, and the last must be the given key. A partial log
  // is verified with the given key from its first entry.
  const whole = lines.at(0)?.includes('"sequence":1,') === true;
  const { entries, problem } = whole ? checkAudit(lines) : checkAudit(lines, key);
  if (problem !== undefined) throw new Failure(`${file}: entry ${problem.at} ${problems[problem.problem]}.`);
  requireKey(entries, key, file, whole);
  const first = entries.at(0);
  const last = entries.at(-1);
  if (first === undefined || last === undefined) throw new Failure(`${file} has no entries.`);
  const identity = identityFingerprint(key);
  const signed = lastSigned(lines, first.sequence);
  const open = signed < last.sequence ? ` The entries after ${signed} are not covered by a signature.` : '';
  // `--journal` also compares the file with the hashes that the server recorded in the account's audit log.
  const journal = options.journal
    ? compareHeads(lines, first.sequence, await readHeads(options, identity))
    : undefined;
  const later =
    journal && journal.latest > last.sequence
      ? ` It also has entry ${journal.latest}: the file is older than that, or its end was removed.`
      : '';
  const end = journal
    ? `Your account's log confirms them up to ${journal.confirmed}.${later}`
    : 'The file cannot prove that there are no other entries.';
  const checked =
    entries.length === 1
      ? `The only entry, ${first.sequence}, is`
      : `${entries.length} entries, ${first.sequence} to ${last.sequence}, follow each other and are`;
  return {
    data: { entries: entries.length, first: first.sequence, last: last.sequence, signed, identity, journal },
    text: `${checked} signed by the HSM with the identity ${identity}.${open} ${end}`,
  };
}

/**
 * Returns the sequence number of the last signed entry. A locked HSM cannot sign, and its entries are covered
 * only by the next signature.
 */
const lastSigned = (lines: readonly string[], first: number): number =>
  first + lines.findLastIndex((line) => !line.endsWith(`\t${UNSIGNED}`));

/**
 * Throws a Failure unless the log's last signing key is the trusted `key`. Otherwise anyone could forge a log
 * by signing it with another key.
 */
function requireKey(entries: readonly AuditEntry[], key: Buffer, file: string, whole: boolean): void {
  const named = entries.filter(({ opcode }) => opcode === 'IDENTITY').at(-1);
  if (named === undefined && !whole) return;
  if (String(named?.details?.identity ?? '') !== key.toString('base64'))
    throw new Failure(`${file}: the log is not signed by the key in --public-key.`);
}

function spkiOf(pem: Buffer, path: string): Buffer {
  try {
    return spkiOfPem(pem);
  } catch (error) {
    throw new Failure(`${path} is not a public key in PEM.`, EXIT_USAGE, error);
  }
}
