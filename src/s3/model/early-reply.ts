/**
 * Lets a long operation send its response headers before it commits, so that the client does not time out (S3
 * API reference, "CopyObject"). Once the headers are sent, the operation's result must match them, or the
 * operation must fail.
 */
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import { orderOfId } from './versions/version-rows.ts';

/**
 * Returns the error for a request that lost a race. SDKs retry SlowDown, even in a response with status 200.
 */
export const lostRaceError = (): RestXmlError =>
  new RestXmlError(
    503,
    'SlowDown',
    'Another request changed the object or its bucket meanwhile. Please try again.',
  );

/** Holds the headers that an operation offers for early sending, and records whether they were sent. */
export class EarlyReply {
  #headers: readonly string[] | undefined;
  #version: string | undefined;
  #isSent = false;

  /**
   * Allows the response to start with these headers and this version id. Throws SlowDown if an earlier
   * attempt of the call has sent other headers.
   */
  offer(headers: readonly string[], version?: string): void {
    if (!this.#isSent) [this.#headers, this.#version] = [headers, version];
    else if (headers.join('\n') !== this.#headers?.join('\n')) throw lostRaceError();
  }

  /** Returns the headers to send now, or undefined if the response must wait. */
  send(): readonly string[] | undefined {
    if (this.#headers === undefined) return undefined;
    this.#isSent = true;
    return this.#version === undefined
      ? this.#headers
      : [...this.#headers, 'x-amz-version-id', this.#version];
  }

  /**
   * Returns the version id to commit: the id that was already sent, or else `next`, the next free id. Headers
   * that were not sent yet are withdrawn. Throws SlowDown if the id that was sent would no longer be the
   * newest.
   */
  settle(next: string | undefined): string | undefined {
    if (!this.#isSent) this.#headers = undefined;
    const sent = this.#version;
    if (!this.#isSent || sent === next) return next;
    // A later `next` means that another version was committed after the id was sent.
    if (sent === undefined || next === undefined || orderOfId(sent) < orderOfId(next)) throw lostRaceError();
    return sent;
  }
}
