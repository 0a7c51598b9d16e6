/** The API process's calls to the supervisor, which holds the seal. */

import { ServiceError } from '@lockholm/base/errors';
import { PendingCalls } from '@lockholm/base/wire/pending-calls';
import type { CallSeal, SealReply, SealRequest } from '@lockholm/keys/seal/state';

export type SealAnswer = { readonly state: SealReply } | { readonly problem: string };

/** Matches the supervisor's answers to their calls. */
export class SealClient {
  readonly #send: (id: number, request: SealRequest) => void;
  readonly #calls = new PendingCalls<SealAnswer>();

  constructor(send: (id: number, request: SealRequest) => void) {
    this.#send = send;
  }

  readonly call: CallSeal = async (request) => {
    const answer = await this.#calls.start((id) => this.#send(id, request));
    if ('problem' in answer) throw new ServiceError('SealException', answer.problem);
    return answer.state;
  };

  answered(id: number, answer: SealAnswer): void {
    this.#calls.take(id)?.resolve(answer);
  }
}
