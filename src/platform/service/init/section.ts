/**
 * Defines the interface for a section of an init file, such as `keys`, and the schema parts that sections
 * share. An init file declares resources that the server creates at startup.
 */

import { ServiceError } from '@lockholm/base/errors';
import type { SchemaProblem } from '@lockholm/base/text/schema';
import type { Attachment } from '@lockholm/policy/document';
import { PolicyError, readPolicy } from '@lockholm/policy/document';
import type { TSchema } from 'typebox';
import Type from 'typebox';
import type { InitCalls } from './calls.ts';
import type { InitHistory } from './history.ts';

export interface InitSection<Item = object> {
  readonly name: string;
  readonly item: TSchema;
  /**
   * The members of an item that hold secrets. They must not influence what the server stores about the file.
   */
  readonly secrets: readonly string[];
  /**
   * The members that require `--dev`, each with a description of what it sets. `tags/name` means a member of
   * `tags`.
   */
  readonly devOnly: Readonly<Record<string, string>>;
  /** Returns the paths of the files that `apply` reads, which the API process's sandbox must allow. */
  files?(item: Item): readonly string[];
  /** Finds the errors in an item that matches the schema. `path` is the item's position in the file. */
  problems(item: Item, path: readonly string[], folder: string): Iterable<SchemaProblem>;
  /** Creates what is missing, updates what differs, and deletes nothing. Rejects with ServiceError. */
  apply(item: Item, calls: InitCalls, context: InitContext): Promise<void>;
}

/**
 * One declared resource. It is created in its `region`, or by default in the Region of the init file's
 * document.
 */
export type InitItem = Readonly<Record<string, unknown>> & { readonly region?: string };

interface InitContext {
  readonly history: InitHistory;
  /** Whether this server has started with the item's document before, possibly in an earlier release. */
  readonly wasApplied: boolean;
  /** The folder against which relative paths are resolved. */
  readonly folder: string;
  /** Applies the items of a nested list, so that an error names the line of its item. */
  each<Item>(
    list: string,
    items: readonly Item[] | undefined,
    apply: (item: Item) => Promise<void>,
  ): Promise<void>;
}

/** Validates a policy document, and returns its error, if any. `check` makes further checks of its text. */
export function policyProblems(
  path: readonly string[],
  document: unknown,
  attachment: Attachment,
  check?: (text: string) => void,
): SchemaProblem[] {
  if (document === undefined) return [];
  try {
    readPolicy(document, attachment);
    check?.(JSON.stringify(document));
    return [];
  } catch (error) {
    if (!(error instanceof PolicyError || error instanceof ServiceError)) throw error;
    return [{ path, message: `${path.join('.')}: ${error.message}` }];
  }
}

/** The schema option that rejects unknown members. */
export const members = { additionalProperties: false };
export const policy = (description: string) => Type.Object({}, { description });
export const tags = Type.Optional(
  Type.Record(Type.String(), Type.String(), { description: 'Names and values.' }),
);
export const region = Type.Optional(
  Type.String({ pattern: '^([a-z]+-){2,3}[0-9]{1,2}$', description: 'Default: the Region of the document.' }),
);
