/** The front's calls to the supervisor, which holds the seal. */

import { ServiceError } from '../core/errors.ts';
import type { CallSeal, SealReply, SealRequest } from './state.ts';

export type SealAnswer = { readonly state: SealReply } | { readonly problem: string };

/** Matches the supervisor's answers to their calls. */
export class SealClient {
  readonly #send: (id: number, request: SealRequest) => void;
  readonly #waiting = new Map<number, (answer: SealAnswer) => void>();
  #lastId = 0;

  constructor(send: (id: number, request: SealRequest) => void) {
    this.#send = send;
  }

  readonly call: CallSeal = async (request) => {
    const id = ++this.#lastId;
    const answer = await new Promise<SealAnswer>((resolve) => {
      this.#waiting.set(id, resolve);
      this.#send(id, request);
    });
    this.#waiting.delete(id);
    if ('problem' in answer) throw new ServiceError('SealException', answer.problem);
    return answer.state;
  };

  answered(id: number, answer: SealAnswer): void {
    this.#waiting.get(id)?.(answer);
  }
}
