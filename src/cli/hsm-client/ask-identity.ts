import { ask } from '../terminal/prompt.ts';
import { fingerprint } from './fingerprint.ts';

/**
 * Prompts for the fingerprint of an HSM's identity key. The user must type it instead of confirming a
 * displayed value, because it must come from the HSM's machine and not through the server.
 */
export function askForIdentity(): Promise<string> {
  const question = 'The identity that `lockholm hsm info` shows on the HSM’s machine: ';
  return ask(
    question,
    'There is no terminal to ask for the identity: add it after --identity. ' +
      'Take it from lockholm hsm info on the HSM’s machine.',
    fingerprint,
  );
}
