/**
 * Locates the user's personal age key. It decrypts everything that is delivered to that person: a join file
 * with an account's access keys, a new root access key, and a Shamir share for unsealing the server.
 * Approvals are signed with a different key, because this one may be used on the server.
 */
import { statePath } from '../installation/user-state.ts';

/** Returns the key's path. The file's name dates from when the key only decrypted the files of accounts. */
export const personalKeyPath = (): string => statePath('account-key.txt');
