/** Defines the error type of S3's REST-XML protocol. */
import { ServiceError } from '@lockholm/base/errors';

export interface ErrorFacts {
  /**
   * XML elements to add after Message, in this order. An element named Message replaces the error's message.
   */
  readonly elements?: Readonly<Record<string, string>>;
  /** Response headers, as alternating names and values. */
  readonly headers?: readonly string[];
}

const NOT_IMPLEMENTED = 501;

/**
 * An error with its own HTTP status, and optional XML elements and headers. Status 501 counts as a client
 * fault.
 */
export class RestXmlError extends ServiceError {
  readonly status: number;
  readonly facts: ErrorFacts;

  constructor(status: number, code: string, message: string, facts: ErrorFacts = {}) {
    super(code, message, status < 500 || status === NOT_IMPLEMENTED ? 'client' : 'server');
    this.status = status;
    this.facts = facts;
  }
}

/** Returns the error for a body of the wrong length. `announced` is the header that declared the length. */
export const incompleteBody = (announced = 'Content-Length'): RestXmlError =>
  new RestXmlError(
    400,
    'IncompleteBody',
    `You did not provide the number of bytes specified by the ${announced} HTTP header.`,
  );
