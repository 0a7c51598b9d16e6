/** Checks the approvals and reviews in a log, as the server did before it accepted them: docs/formats/approvals.md. */
import { hash } from 'node:crypto';
import { canonicalJson } from '../../core/canonical-json.ts';
import { messageOf } from '../../core/errors.ts';
import { findSshSigner } from '../../core/ssh-signature.ts';
import type { Checkpoint } from '../../core/tlog/checkpoint.ts';
import { TlogError } from '../../core/tlog/merkle.ts';
import { parseSignedFile, type SignedFile, signedText } from '../../operator/custodians/documents.ts';
import { parseRules } from '../../operator/custodians/rules-file.ts';
import { verifyFinding, verifyRequest } from '../../operator/custodians/verify.ts';
import type { ParsedEvent } from '../../platform/audit/entry.ts';
import type { ApprovedAction, Review, Signed } from '../../platform/service/custodians/actions.ts';
import type { Rules } from '../../platform/service/custodians/rules.ts';

const hashOf = (value: object): string => hash('sha256', canonicalJson(value));
/** These limits bound the memory that a hostile log can take. */
const KEPT = { rules: 100, actions: 100_000 };
/** These operations never run without an approval. */
const ALWAYS_APPROVED = ['PutRules', 'ProduceOrder', 'DelayOrderNotice'];
/** These events repeat the approval of an earlier call. */
const REPEATING = ['OrderApproval', 'ReviewAction'];

interface SeenAction {
  readonly hash: string;
  /** The request id of the call that spent the approval. Each account's copy of the event has the same. */
  call?: string;
  review?: string;
}

export class ApprovalCheck {
  /** The approvals and reviews whose signatures are valid. Copies of one count once. */
  readonly counts = { approvals: 0, reviews: 0, approvalsWithoutRules: 0, uncheckedReviews: 0 };
  readonly #server: string;
  /** The signers name the hash of their rules, so the source of the text need not be trusted. */
  readonly #rules = new Map<string, Rules>();
  /** The rules that entries of the log put in force. */
  readonly #enacted: Rules[] = [];
  readonly #seen = new Map<string, SeenAction>();

  constructor({ origin }: Pick<Checkpoint, 'origin'>, currentRules: string | undefined) {
    this.#server = origin.split('/')[1] ?? '';
    try {
      const rules = currentRules === undefined ? undefined : parseRules(currentRules);
      if (rules !== undefined) this.#rules.set(hashOf(rules), rules);
    } catch (error) {
      throw new TlogError('malformed', `the custodians’ rules are malformed: ${messageOf(error)}`);
    }
  }

  /** Checks the next event of the log. Throws TlogError, which calls the entry `name`. */
  add({ envelope, body }: ParsedEvent, name: string): void {
    if (envelope.type !== 'LockholmEvent' || envelope.errorCode !== undefined || body === undefined) return;
    const { approval, review } = (body.additionalEventData ?? {}) as {
      approval?: ApprovedAction;
      review?: Review;
    };
    if (!approval) {
      if (ALWAYS_APPROVED.includes(envelope.name)) throw new TlogError('mismatch', `${name} has no approval`);
      // Earlier versions logged a review without the statement that its signature covers.
      if (envelope.name === 'ReviewAction') this.counts.uncheckedReviews += 1;
      return;
    }
    const seen = explain(`the approval in ${name}`, () => this.#addApproval(approval, envelope));
    if (review) explain(`the review in ${name}`, () => this.#addReview(review, approval, seen));
  }

  #addApproval(approval: ApprovedAction, { name, requestId }: ParsedEvent['envelope']): SeenAction {
    const { log, id, operation } = approval.statement;
    const isRepeated = REPEATING.includes(name);
    const known = this.#seen.get(`${log}/${id}`);
    const seen = known ?? { hash: hashOf(approval) };
    if (known === undefined) this.#verifyApproval(approval, isRepeated);
    else if (known.hash !== hashOf(approval)) throw new Error('it differs from its earlier copy');
    if (this.#seen.size < KEPT.actions) this.#seen.set(`${log}/${id}`, seen);
    if (isRepeated) return seen;
    if (name !== operation) throw new Error(`it was given for ${operation}`);
    seen.call ??= requestId;
    if (seen.call !== requestId) throw new Error('it was used before');
    return seen;
  }

  #verifyApproval(approval: ApprovedAction, isRepeated: boolean): void {
    const file = requireSigned({ statement: approval.statement }, approval.signatures);
    const { statement } = file;
    if (statement.server !== this.#server) throw new Error('it was given for another server');
    const rules = this.#rules.get(statement.rules);
    const newRules =
      statement.operation === 'PutRules' ? parseRules(String(statement.input.Rules)) : undefined;
    if (statement.rules === '' && !isRepeated && this.#enacted.length > 0)
      throw new Error('it appoints the first custodians, but the server had some');
    if (rules === undefined && statement.rules !== '') this.counts.approvalsWithoutRules += 1;
    else {
      const now = Date.parse(statement.notAfter);
      const found = verifyRequest(file, { subject: statement, rules, newRules, now });
      if (hashOf([found.signatures, found.approvers]) !== hashOf([approval.signatures, approval.approvers]))
        throw new Error('it names other people than those who signed');
    }
    this.counts.approvals += 1;
    if (newRules === undefined || isRepeated || this.#enacted.length >= KEPT.rules) return;
    this.#enacted.push(newRules);
    this.#rules.set(hashOf(newRules), newRules);
  }

  #addReview(review: Review, approval: ApprovedAction, seen: SeenAction): void {
    if (seen.review === hashOf(review)) return;
    const { statement } = approval;
    const file = requireSigned({ statement, finding: { verdict: review.verdict, note: review.note } }, [
      review,
    ]);
    // A finding does not name its rules. They are those of the action, or later ones.
    const own = this.#rules.get(statement.rules);
    const later = this.#enacted.slice(
      this.#enacted.findIndex((rules) => hashOf(rules) === statement.rules) + 1,
    );
    const isReviewerIn = (rules: Rules) => {
      try {
        return verifyFinding(file, approval, rules).name === review.name;
      } catch {
        return false;
      }
    };
    if ([own ?? [], later].flat().some(isReviewerIn)) this.counts.reviews += 1;
    else if (own !== undefined)
      throw new Error(`${review.name} is not a reviewer, or took part in the action`);
    else this.counts.uncheckedReviews += 1;
    seen.review = hashOf(review);
  }
}

/** Returns the file that the people signed. Throws unless each signature is valid for the key beside it. */
function requireSigned(content: Omit<SignedFile, 'signatures'>, signers: readonly Signed[]): SignedFile {
  const file = parseSignedFile(
    JSON.stringify({ ...content, signatures: signers.map(({ signature }) => signature) }),
  );
  if (signers.length === 0) throw new Error('it has no signatures');
  for (const { name, sshKey, signature } of signers)
    if (findSshSigner(signature, ...signedText(file)) !== String(sshKey))
      throw new Error(`the signature of ${name} is not valid`);
  return file;
}

function explain<T>(subject: string, check: () => T): T {
  try {
    return check();
  } catch (error) {
    const problem =
      error instanceof TypeError ? 'it is malformed' : messageOf(error).replace(/\.(?: .*|$)/s, '');
    throw new TlogError('mismatch', `${subject} is wrong: ${problem}`);
  }
}

/** Returns the lines of a summary. */
export const approvalLines = (counts: ApprovalCheck['counts']): readonly string[] => [
  `${counts.approvals} with valid signatures${counts.reviews > 0 ? `, and ${counts.reviews} of their reviews` : ''}`,
  ...(counts.approvalsWithoutRules > 0
    ? [
        `${counts.approvalsWithoutRules} are under earlier rules, so their signers and quorum were not checked.`,
      ]
    : []),
  ...(counts.uncheckedReviews > 0
    ? [
        `${counts.uncheckedReviews} entries of reviews were not checked, because their rules or statements are missing.`,
      ]
    : []),
];
