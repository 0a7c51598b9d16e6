/** Checks the approvals in a tenant's entries, as the server did before it ran their actions. */
import { hash } from 'node:crypto';
import { canonicalJson } from '../../../core/canonical-json.ts';
import { messageOf } from '../../../core/errors.ts';
import { findSshSigner } from '../../../core/ssh-signature.ts';
import { TlogError } from '../../../core/tlog/merkle.ts';
import { parseSignedFile, signedText } from '../../../operator/custodians/documents.ts';
import { parseRules } from '../../../operator/custodians/rules-file.ts';
import { verifyRequest } from '../../../operator/custodians/verify.ts';
import type { ApprovedAction } from '../../../platform/service/custodians/actions.ts';
import type { Rules } from '../../../platform/service/custodians/rules.ts';

const hashOf = (rules: Rules): string => hash('sha256', canonicalJson(rules));
const KEPT_RULES = 100;

export class ApprovalCheck {
  verified = 0;
  /** How many of them had valid signatures, but under rules that the evidence does not have. */
  withoutRules = 0;
  readonly #server: string;
  /** The signers name the hash of their rules, so the source of the text need not be trusted. */
  readonly #rules = new Map<string, Rules>();

  constructor(server: string, currentRules: string | undefined) {
    this.#server = server;
    try {
      if (currentRules !== undefined) this.#learn(parseRules(currentRules));
    } catch (error) {
      throw new TlogError('malformed', `the custodians’ rules are malformed: ${messageOf(error)}`);
    }
  }

  /** Returns what is wrong with an approval, or undefined. */
  findProblem(approval: unknown): string | undefined {
    try {
      this.#verify(approval as ApprovedAction);
      this.verified += 1;
      return undefined;
    } catch (error) {
      return error instanceof TypeError ? 'it is malformed' : messageOf(error).replace(/\.(?: .*|$)/s, '');
    }
  }

  #verify(approval: ApprovedAction): void {
    const signatures = approval.signatures.map(({ signature }) => signature);
    const file = parseSignedFile(JSON.stringify({ statement: approval.statement, signatures }));
    const { statement } = file;
    if (statement.server !== this.#server) throw new Error('it was given for another server');
    if (signatures.length === 0) throw new Error('it has no signatures');
    for (const { name, sshKey, signature } of approval.signatures)
      if (findSshSigner(signature, ...signedText(file)) !== String(sshKey))
        throw new Error(`the signature of ${name} is not valid`);
    const rules = this.#rules.get(statement.rules);
    const newRules =
      statement.operation === 'PutRules' ? parseRules(String(statement.input.Rules)) : undefined;
    if (rules === undefined && statement.rules !== '') this.withoutRules += 1;
    else {
      const found = verifyRequest(file, {
        subject: statement,
        rules,
        newRules,
        now: Date.parse(statement.notAfter),
      });
      if (
        canonicalJson([found.signatures, found.approvers]) !==
        canonicalJson([approval.signatures, approval.approvers])
      )
        throw new Error('it names other people than those who signed');
    }
    if (newRules !== undefined) this.#learn(newRules);
  }

  #learn(rules: Rules): void {
    if (this.#rules.size < KEPT_RULES) this.#rules.set(hashOf(rules), rules);
  }
}
