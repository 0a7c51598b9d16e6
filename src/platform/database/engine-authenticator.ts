/**
 * Computes and verifies row MACs in the engine (the process that holds the keys), because only the engine has
 * the MAC key.
 */
import { createSecretKey } from 'node:crypto';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { Row } from './contract.ts';
import type { LogAuthenticator, MacInput } from './rows-contract.ts';

/** The maximum number of rows in one message. */
const MAX_BATCH_ROWS = 500;
/**
 * The maximum size of the rows in one message, which is half the maximum frame size. A larger row is sent in
 * a message of its own.
 */
const MAX_BATCH_BYTES = 512 * 1024;

/**
 * Returns whether a row's version can be encoded in a message. Sending an invalid version would make the
 * whole message fail, and with it the reads of other accounts.
 */
const canBeAuthentic = ({ version }: MacInput): boolean => Number.isSafeInteger(version) && version >= 0;

/**
 * Returns an authenticator that batches the rows of one event loop turn into messages of bounded count and
 * size.
 */
export function engineAuthenticator(engine: Engine): LogAuthenticator {
  const macs = new RequestBatcher(async (rows: readonly MacInput[]) => {
    const reply = await engine.call('authenticateRows', { rows });
    // A reply is a view of a frame that is reused, so copy it.
    return reply.macs.map((mac) => Uint8Array.from(mac));
  });
  const answers = new RequestBatcher(
    async (rows: readonly (MacInput & Pick<Row, 'mac'>)[]) =>
      (await engine.call('verifyRows', { rows })).valid,
  );
  return {
    authenticate: (rows) => macs.ask(rows),
    verify: (rows) => Promise.all(rows.map((row) => canBeAuthentic(row) && answers.askOne(row))),
    writerKeys: async (name) =>
      (await engine.call('writerKeys', { name })).keys.map((key) => createSecretKey(key)),
  };
}

interface BatchedRequest<Question, Answer> {
  readonly question: Question;
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Collects the requests of one event loop turn, and sends them to the engine in as few messages as possible.
 */
class RequestBatcher<Question extends { readonly content: Uint8Array }, Answer> {
  readonly #send: (questions: readonly Question[]) => Promise<readonly Answer[]>;
  #waiting: BatchedRequest<Question, Answer>[] = [];

  constructor(send: (questions: readonly Question[]) => Promise<readonly Answer[]>) {
    this.#send = send;
  }

  ask(questions: readonly Question[]): Promise<readonly Answer[]> {
    return Promise.all(questions.map((question) => this.askOne(question)));
  }

  askOne(question: Question): Promise<Answer> {
    if (this.#waiting.length === 0) setImmediate(() => this.#flush());
    return new Promise((resolve, reject) => this.#waiting.push({ question, resolve, reject }));
  }

  #flush(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (let at = 0; at < waiting.length; ) {
      let size = 0;
      let end = at;
      for (; end < waiting.length && end - at < MAX_BATCH_ROWS; end += 1) {
        size += waiting[end]?.question.content.length ?? 0;
        if (size > MAX_BATCH_BYTES && end > at) break;
      }
      void this.#ask(waiting.slice(at, end));
      at = end;
    }
  }

  async #ask(batch: readonly BatchedRequest<Question, Answer>[]): Promise<void> {
    try {
      const answers = await this.#send(batch.map(({ question }) => question));
      if (answers.length !== batch.length) throw new Error('the engine returned the wrong number of rows');
      for (const [i, answer] of answers.entries()) batch[i]?.resolve(answer);
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
  }
}
