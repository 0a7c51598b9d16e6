/**
 * Signs the files of multi-party approval with the user's SSH key: requests, and findings (a reviewer's
 * verdict on a request that was run).
 */

import { spawnSync } from 'node:child_process';
import { dateProblem } from '@lockholm/audit-verifier/approvals/actions';
import { accountProblem } from '@lockholm/audit-verifier/approvals/approved-operations';
import { type SignedFile, signedText } from '@lockholm/audit-verifier/approvals/signed-file';
import { findSshSigner, sshFingerprint } from '@lockholm/base/crypto/ssh-signature';
import { Failure } from '../terminal/failure.ts';
import { printNotice } from '../terminal/output.ts';
import { askYesOrNo } from '../terminal/prompt.ts';
import { showFile } from './approval-request.ts';

/**
 * Shows the file, asks for confirmation unless `yes` is set, and returns the file with the user's signature
 * added. Only `ssh-keygen` reads the private key.
 */
export async function signFile(file: SignedFile, key: string, yes = false): Promise<SignedFile> {
  const [namespace, message] = signedText(file);
  const signers = file.signatures.map((signature) => {
    const earlier = findSshSigner(signature, namespace, message);
    if (earlier === undefined)
      throw new Failure('The file was changed after it was signed. Ask for a new one.');
    return earlier;
  });
  const problem =
    file.finding === undefined && (dateProblem(file.statement, Date.now()) ?? accountProblem(file.statement));
  if (problem) throw new Failure(`${problem} Ask for a new one.`);
  showFile(file);
  for (const earlier of signers) printNotice(`Signed by ${sshFingerprint(earlier)}`);
  if (!yes && !(await askYesOrNo('Sign it? Type yes: ', 'To sign it, add --yes.')))
    throw new Failure('Nothing was signed.');
  const signature = runSshKeygen(key, namespace, message);
  const signer = findSshSigner(signature, namespace, message);
  if (signer === undefined)
    throw new Failure(`${key} is not a key from ssh-keygen -t ed25519 or -t ed25519-sk.`);
  if (signers.includes(signer)) throw new Failure('This key has signed already. Each person counts once.');
  return { ...file, signatures: [...file.signatures, signature] };
}

function runSshKeygen(key: string, namespace: string, input: string): string {
  const { error, status, stdout } = spawnSync(
    'ssh-keygen',
    ['-q', '-Y', 'sign', '-n', namespace, '-f', key],
    {
      input,
      encoding: 'utf8',
      stdio: ['pipe', 'pipe', 'inherit'],
    },
  );
  if ((error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT')
    throw new Failure('Signing needs ssh-keygen. Install the client of OpenSSH.');
  if (status !== 0) throw new Failure(`ssh-keygen could not sign with ${key}.`, undefined, error);
  return stdout;
}
