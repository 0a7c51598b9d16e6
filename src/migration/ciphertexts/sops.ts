/**
 * Extracts the KMS-wrapped data keys from a SOPS file.
 *
 * The keys are in the member `sops`, under `kms` or `key_groups[].kms`. YAML and JSON store that member as a
 * tree. Dotenv and INI store one line for each value, with its path in its name, such as
 * `kms__list_0__map_enc`. A key's `role` and `aws_profile` are ignored, because a file must not choose the
 * credentials.
 */

import { isObject } from '@lockholm/base/text/json';
import { parse as parseYaml } from 'yaml';
import { asContext, type FoundBlob, readJson } from './blob.ts';

const MAX_YAML_BLOCK = 256 * 1024;
const MAX_YAML_BLOCKS = 1000;

/**
 * Whether the content has a value that SOPS has encrypted. Every SOPS file has at least one such value, its
 * MAC.
 */
export const hasSopsValue = (content: Buffer): boolean => content.includes('ENC[AES256_GCM,data:');

/** Returns the keys that KMS has wrapped, or undefined if the content has no metadata of SOPS. */
export function parseSopsFile(content: Buffer): readonly FoundBlob[] | undefined {
  const text = content.toString();
  const json = readJson(text);
  const lines = json === undefined ? text.split('\n') : [];
  const trees = (isObject(json) ? [json.sops] : yamlBlocks(lines)).filter(isObject);
  return trees.length > 0
    ? trees.flatMap(entriesOfTree).flatMap(blobOf)
    : flatEntries(lines)?.flatMap(blobOf);
}

/** Parses only the `sops` member of each document, because the rest can be large and is of no interest. */
function yamlBlocks(lines: readonly string[]): readonly unknown[] {
  const blocks: string[][] = [];
  let block: string[] | undefined;
  for (const line of lines) {
    if (line.trimEnd() === 'sops:') {
      block = [];
      blocks.push(block);
    } else if (line.startsWith(' ') || line.trim() === '') block?.push(line);
    else block = undefined;
  }
  // Parse each distinct block once. All documents in a file normally have the same block.
  const texts = new Set(blocks.map((each) => each.join('\n').trimEnd()));
  return [...texts].slice(0, MAX_YAML_BLOCKS).map((text) => {
    if (text.length > MAX_YAML_BLOCK) return undefined;
    try {
      return parseYaml(text, { schema: 'failsafe', maxAliasCount: 0, uniqueKeys: false, logLevel: 'error' });
    } catch {
      return undefined;
    }
  });
}

const listOf = (value: unknown): readonly Record<string, unknown>[] =>
  Array.isArray(value) ? value.filter(isObject) : [];

const entriesOfTree = (sops: Record<string, unknown>) =>
  [sops, ...listOf(sops.key_groups)].flatMap(({ kms }) => listOf(kms));

/** Matches the path of a key's entry, and the name of a member of that entry. */
const FLAT_NAME = /^(?:sops_)?((?:key_groups__list_\d+__map_)?kms__list_\d+)__map_(.+)$/;
const IN_CONTEXT = 'context__map_';

function flatEntries(lines: readonly string[]): readonly Record<string, unknown>[] | undefined {
  if (!lines.some((line) => line.startsWith('sops_mac=') || line.trimEnd() === '[sops]')) return undefined;
  const entries = new Map<string, { members: Map<string, string>; context: Map<string, string> }>();
  for (const line of lines) {
    const equals = line.indexOf('=');
    const [, path, name] = FLAT_NAME.exec(line.slice(0, Math.max(equals, 0)).trim()) ?? [];
    if (path === undefined || name === undefined) continue;
    const entry = entries.get(path) ?? { members: new Map(), context: new Map() };
    entries.set(path, entry);
    const value = line.slice(equals + 1).trim();
    if (name.startsWith(IN_CONTEXT)) entry.context.set(name.slice(IN_CONTEXT.length), value);
    else entry.members.set(name, value);
  }
  return [...entries.values()].map(({ members, context }) => ({
    ...Object.fromEntries(members),
    context: Object.fromEntries(context),
  }));
}

function blobOf({ enc, arn, context }: Record<string, unknown>): readonly FoundBlob[] {
  if (typeof enc !== 'string') return [];
  const keyName = typeof arn === 'string' ? arn : undefined;
  return [{ ciphertext: Buffer.from(enc, 'base64'), context: asContext(context) ?? {}, keyName }];
}
