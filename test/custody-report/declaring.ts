/** An operator who declares as the command does, and an issuer's rows, for tests without a server. */

import { type Answers, declareAnswers } from '../../src/cli/declarations/answers.ts';
import { DeclaredNames } from '../../src/cli/declarations/names.ts';
import { DeclarationsFile } from '../../src/cli/installation/declarations-file.ts';
import type { DeclaredSince } from '../../src/custody-report/sources/records/declarations.ts';
import { newEntityId } from '../../src/platform/auth/directory/entity.ts';
import { declaredFacts } from '../../src/settings/facts.ts';
import { ACCOUNT, type TestKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { type Given, HOST, machine } from './collected.ts';

/** Applies answers as the command does, and keeps their history as the server does. */
export class Operator {
  readonly #file = new DeclarationsFile('lockholm.yaml', undefined);
  readonly #history: DeclaredSince[] = [{ from: 0, event: '', facts: [], host: HOST, user: machine.user }];
  #since: number;

  /** The answers are given just after `since`, in milliseconds since the epoch. */
  constructor(since: number) {
    this.#since = since;
  }

  /** Later answers are given just after `time`, in milliseconds since the epoch. */
  at(time: number): this {
    this.#since = time - this.#history.length + 1;
    return this;
  }

  declare(answers: Answers, host = HOST, known = new DeclaredNames()): this {
    declareAnswers(this.#file, answers, { host, known, by: 'A', at: '2026-11-24' });
    this.#history.push({
      from: this.#since + this.#history.length,
      event: '',
      facts: declaredFacts(this.#file.facts),
      host: HOST,
      user: machine.user,
    });
    return this;
  }

  given({ sources, ...more }: Given = {}): Given {
    const history = [...this.#history];
    const declared = history.at(-1)?.facts ?? [];
    return { ...more, declared, sources: { declarations: async () => history, ...sources } };
  }
}

export const policyOf = (...Statement: readonly object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement });

/** Registers an issuer, with a role that two named people can assume, and that can decrypt with one key. */
export async function trustIssuer(
  { rows }: TestKms,
  name: string,
  keyArn: string,
  Condition?: object,
): Promise<void> {
  const entity = { account: ACCOUNT, path: '/', created: 0, tags: [] };
  const [provider, role] = [newEntityId('oidc-provider'), newEntityId('role')];
  await overwriteRow(rows, 'iam', provider, { ...entity, id: provider, name, clientIds: ['lockholm'] });
  const trust = policyOf({
    Effect: 'Allow',
    Action: ['sts:AssumeRoleWithWebIdentity', 'sts:TagSession', 'sts:SetSourceIdentity'],
    Principal: { Federated: `arn:aws:iam::${ACCOUNT}:oidc-provider/${name}` },
    Condition: { StringEquals: { [`${name}:sub`]: ['ana', 'ben'] } },
  });
  const inline = { read: policyOf({ Effect: 'Allow', Action: 'kms:Decrypt', Resource: keyArn, Condition }) };
  const holder = { attached: [], inline, boundary: null };
  await overwriteRow(rows, 'iam', role, { ...entity, ...holder, id: role, name: `people-${role}`, trust });
}
