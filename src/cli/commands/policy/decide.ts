/**
 * `lockholm policy decide`: evaluates requests against policies offline, for testing policies without a
 * server.
 */

import { createReadStream } from 'node:fs';
import type { Readable } from 'node:stream';
import { messageOf } from '@lockholm/base/errors';
import { readTextLines, TextFileError } from '@lockholm/base/files/text-file';
import { findDuplicateKey } from '@lockholm/base/text/duplicate-key';
import { printable } from '@lockholm/base/text/printable';
import { SchemaError } from '@lockholm/base/text/schema';
import { type DecisionResult, decideCase } from '@lockholm/platform/auth/decision-case';
import { PolicyError } from '@lockholm/policy/document';
import type { Command } from 'commander';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { parsePath } from '../../terminal/path-argument.ts';

export function registerDecide(policy: Command): void {
  policy
    .command('decide')
    .summary('Evaluate requests against policies offline')
    .description(
      'Evaluate requests against policies offline. Each input line is a JSON document with a request and its policies.',
    )
    .argument('[file...]', 'the input files, or - for standard input (the default)', collectPath)
    .addHelpText(
      'after',
      `
Prints one JSON line for each document: the decision and the statements behind it. Needs no server.
Exit code: 0; 1 if a decision is not the one that the document expects ("expect"); 2 if a document is malformed.
The form of a document: schemas/policy-decision-case.json and docs/identity/policy-testing.md.`,
    )
    .action(async (files) => {
      await decideAll((files.length === 0 ? ['-'] : files).map(open), process.stdout);
    });
}

const collectPath = (path: string, previous: readonly string[] | undefined): readonly string[] => [
  ...(previous ?? []),
  parsePath(path),
];

interface Source {
  readonly name: string;
  readonly stream: Readable;
}

const open = (name: string): Source =>
  name === '-' ? { name: 'standard input', stream: process.stdin } : { name, stream: createReadStream(name) };

async function* linesOf({ name, stream }: Source): AsyncGenerator<string> {
  try {
    yield* readTextLines(stream, name);
  } catch (error) {
    if (error instanceof TextFileError) throw error;
    throw new Failure(`Cannot read ${name}: ${messageOf(error)}`, EXIT_USAGE);
  }
}

/** Evaluates every document, even after a malformed document, and fails only at the end. */
async function decideAll(sources: readonly Source[], out: { write(text: string): unknown }): Promise<void> {
  let malformed = 0;
  let unexpected = 0;
  for (const source of sources) {
    let number = 0;
    for await (const line of linesOf(source)) {
      number++;
      if (line.trim() === '') continue;
      const result = decideLine(line);
      if ('error' in result) malformed++;
      else if (result.expected !== undefined && result.expected !== result.decision) unexpected++;
      out.write(
        `${JSON.stringify('error' in result ? { ...result, at: `${source.name}:${number}` } : result)}\n`,
      );
    }
  }
  if (malformed > 0) throw new Failure(`${malformed} malformed: see "error" above.`, EXIT_USAGE);
  if (unexpected > 0) throw new Failure(`${unexpected} did not get the expected decision.`);
}

function decideLine(line: string): DecisionResult | { readonly error: string } {
  try {
    const document: unknown = JSON.parse(line);
    const repeated = findDuplicateKey(line);
    if (repeated !== undefined) return { error: `The member ${printable(repeated)} appears twice.` };
    return decideCase(document);
  } catch (error) {
    if (error instanceof SyntaxError) return { error: `Not a JSON document on one line: ${error.message}` };
    if (error instanceof SchemaError || error instanceof PolicyError) return { error: error.message };
    throw error;
  }
}
