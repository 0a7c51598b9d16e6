/** Reduces an error of the AWS SDK to a code that is safe to store and print. It does not load the SDK. */
import { isObject } from '@lockholm/base/text/json';

/**
 * Replaces AWS's error code if the message mentions a service control policy, because messages are not kept.
 */
export const DENIED_BY_SCP = 'DeniedByServiceControlPolicy';

export const isNetworkError = (code: string): boolean => /^E[A-Z_]+$|^TimeoutError$/.test(code);

/** Returns AWS's code of an error, or Node's if the network failed. */
export function errorName(error: unknown): string {
  const { name, code, message }: Record<string, unknown> = isObject(error) ? error : { name: error };
  if (typeof message === 'string' && message.includes('service control policy')) return DENIED_BY_SCP;
  // SQS can report a denial under its code for a missing queue. Only the message distinguishes them.
  if (typeof message === 'string' && message.includes('or you do not have access')) return 'NotFoundOrDenied';
  const found = typeof code === 'string' && (name === 'Error' || name === 'AggregateError') ? code : name;
  return typeof found === 'string' && /^[\w.]{1,80}$/.test(found) ? found : 'Error';
}
