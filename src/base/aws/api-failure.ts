import { Failure } from '../failure.ts';

/** A call that the server refused. */
export class ApiFailure extends Failure {
  /** AWS's error code, or the HTTP status if the response has none. */
  readonly code: string;
  readonly status: number;
  constructor(status: number, code: string = String(status), message?: string) {
    super(message ? `${code}: ${message}` : `The server answered ${code}.`);
    this.code = code;
    this.status = status;
  }
}
