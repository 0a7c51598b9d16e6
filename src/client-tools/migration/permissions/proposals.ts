/**
 * Proposals are drafts of the policies that a migration cannot translate. The user edits them in a folder.
 *
 * The command writes `NAME.proposed.json`, and reads only `NAME.json`, so it never applies a proposal that
 * the user has not saved. NAME contains a digest of the source's policy. If that policy changes, the edited
 * file no longer applies, because it could lack a new Deny.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { EXIT_USAGE, Failure } from '../../../base/failure.ts';
import { isObject } from '../../../base/text/json.ts';
import { parseJson } from '../../../base/text/parse-json.ts';
import { printableJson } from '../../../base/text/printable.ts';
import { digestOf, type PolicyJson } from '../items.ts';
import { PLACEHOLDER } from './conditions.ts';
import { statementsOf } from './translate.ts';

const DEFAULT_FOLDER = 'migrate-policies';

export interface Proposal {
  /** The policy's name at the source, such as `arn:aws:s3:::papers#policy`. */
  readonly subject: string;
  readonly original: PolicyJson;
  readonly proposed: PolicyJson;
  /** One sentence for each part of the policy that cannot be translated. */
  readonly obstacles: readonly string[];
}

/**
 * Returns a proposal's file name without its extension. The policy's name is untrusted, so only word
 * characters are used.
 */
function fileNameOf({ subject, original }: Proposal): string {
  const resource = subject.split(':').slice(5).join(':');
  const words = resource.match(/\w+/g) ?? [];
  return `${words.join('-').slice(0, 120)}-${digestOf({ subject, original }).slice(0, 16)}`;
}

/**
 * Returns the policy that the user has supplied for a proposal, or undefined. `folder` is the value of
 * `--policies`. Throws a Failure if the file is not a policy, or still has a placeholder.
 */
export function readSuppliedPolicy(folder: string | undefined, proposal: Proposal): PolicyJson | undefined {
  if (folder === undefined) return undefined;
  const path = join(folder, `${fileNameOf(proposal)}.json`);
  if (!existsSync(path)) return undefined;
  // Editors on Windows can add a byte order mark, which `trim` removes.
  const text = readFileSync(path, 'utf8').trim();
  const policy = parseJson(text);
  if (!isObject(policy) || statementsOf(policy).length === 0)
    throw new Failure(`${path} must be a JSON policy with at least one statement.`, EXIT_USAGE);
  if (text.includes(PLACEHOLDER))
    throw new Failure(`${path} still contains ${PLACEHOLDER}. Finish editing the policy.`, EXIT_USAGE);
  return policy;
}

/**
 * Writes a proposal, and returns its path. An existing file is kept, because it may have the user's edits.
 * Invisible characters are escaped, so that a policy cannot hide a part of itself from the user.
 */
export function writeProposal(folder: string | undefined, proposal: Proposal): string {
  const parent = folder ?? DEFAULT_FOLDER;
  const path = join(parent, `${fileNameOf(proposal)}.proposed.json`);
  try {
    mkdirSync(parent, { recursive: true, mode: 0o700 });
    if (!existsSync(path)) writeFileSync(path, `${printableJson(proposal.proposed, 2)}\n`, { flag: 'wx' });
  } catch (error) {
    const text = `Cannot write the proposed policy ${path}. Name a writable folder with --policies.`;
    throw new Failure(text, EXIT_USAGE, error);
  }
  return path;
}
