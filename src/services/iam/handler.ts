/** Builds the rows of IAM's operation table. A row has the resource to authorise and the function to run. */

import type { Json } from '../../core/json.ts';
import type { MaybePromise } from '../../core/maybe-promise.ts';
import { type EntityKind, entityArn, type StoredEntity } from '../../platform/auth/directory/entity.ts';
import type { effects } from './effects.ts';
import type { Iam, IamCall } from './iam.ts';

export interface AdditionalPermission {
  readonly action: `iam:${keyof typeof effects}`;
  readonly resource: string;
  /** The ARN of the entity whose tags and permissions boundary supply the condition values. */
  readonly entity: string;
  /** Condition values specific to this permission, by lower-case key. */
  readonly values?: Readonly<Record<string, string>>;
}

export interface IamRow {
  readonly readOnly: boolean;
  /** Returns the ARN of the entity in the input, whether or not it exists; `*` for account-wide operations. */
  resource(input: never, call: IamCall, iam: Iam): MaybePromise<string>;
  /** Returns the permissions that the caller needs in addition to the operation's own. */
  alsoNeeds?(input: never, call: IamCall, iam: Iam): MaybePromise<readonly AdditionalPermission[]>;
  run(input: never, call: IamCall, iam: Iam): MaybePromise<unknown>;
}

type Run<Input, Output> = (input: Input, call: IamCall, iam: Iam) => MaybePromise<Output>;

/** Defines an account-wide operation, which is authorised against the resource `*`. */
export const onAccount = <Input, Output>(readOnly: boolean, run: Run<Input, Output>): IamRow => ({
  readOnly,
  resource: () => '*',
  run,
});

/** Defines an operation that creates an entity. It is authorised against the ARN that the entity will have. */
export const onNew = <Input extends { readonly Path?: string | undefined }, Output>(
  kind: EntityKind,
  member: keyof Input & string,
  run: Run<Input, Output>,
): IamRow => ({
  readOnly: false,
  resource: (input: Input, { account }: IamCall) =>
    entityArn(kind, { account, path: input.Path ?? '/', name: String(input[member]) }),
  run,
});

/** Returns the ARN of the entity with this name. If it does not exist, the path is assumed to be `/`. */
export async function arnOfNamed(
  { account }: IamCall,
  { directory }: Iam,
  kind: EntityKind,
  name: string,
): Promise<string> {
  const found = await directory.find(account, kind, name);
  return entityArn(kind, found?.value ?? { account, path: '/', name });
}

/** Defines an operation on the entity named by `input[member]`. NoSuchEntity is thrown only after authorisation. */
export const onNamed = <Kind extends EntityKind, Input, Output>(
  kind: Kind,
  member: keyof Input & string,
  readOnly: boolean,
  run: (input: Input, entity: StoredEntity<Kind>, call: IamCall, iam: Iam) => MaybePromise<Output>,
): IamRow => ({
  readOnly,
  resource: (input: Input, call: IamCall, iam: Iam) => arnOfNamed(call, iam, kind, String(input[member])),
  async run(input: Input, call: IamCall, iam: Iam) {
    return run(input, await iam.directory.require(call.account, kind, String(input[member])), call, iam);
  },
});

export type Input = Readonly<Record<string, Json>>;
