/** An error response from the server. */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  /** Such as `NotFoundException`. */
  readonly code: string;
  readonly status: number;

  constructor(code: string, message: string, status: number) {
    super(message);
    this.code = code;
    this.status = status;
  }
}

/** A request got no complete response, so the server may or may not have carried it out. */
export class NoAnswerError extends Error {
  constructor(cause?: unknown) {
    super('The server did not answer. Check that it is running, then try again.', { cause });
  }
}

/** A request for a bucket was sent to a Region other than the bucket's. */
export class WrongRegionError extends Error {
  /** The bucket's Region. */
  readonly region: string;

  constructor(region: string) {
    super(`This bucket is in the Region ${region}.`);
    this.region = region;
  }
}

export const hasCode = (error: unknown, ...codes: readonly string[]): boolean =>
  error instanceof ApiError && codes.includes(error.code);

export const isAccessDenied = (error: unknown): boolean =>
  hasCode(error, 'AccessDenied', 'AccessDeniedException', 'UnauthorizedOperation', 'Forbidden');

/** Whether the server no longer accepts the credentials. Each protocol has its own codes for that. */
export const isSignInRefused = (error: unknown): boolean =>
  hasCode(
    error,
    'AuthFailure',
    'ExpiredToken',
    'ExpiredTokenException',
    'InvalidAccessKeyId',
    'InvalidClientTokenId',
    'InvalidToken',
    'RequestExpired',
    'UnrecognizedClientException',
  );
