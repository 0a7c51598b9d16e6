/**
 * Writes the *permit* for a change of the seal (the file that protects the root key). A permit is a file
 * beside the seal that authorizes exactly one change. The API process cannot write there, so it cannot change
 * the seal on its own (keys/seal/permit.ts).
 */

import { rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import { actAsOwner } from '@lockholm/base/files/folder-owner';
import { writePermit } from '@lockholm/keys/seal/permit';
import type { NewSlot, SealChange } from '@lockholm/keys/seal/state';
import { Failure } from '../terminal/failure.ts';

/** Returns the change of the seal that a call of the operator API asks for, if any. */
export function sealChangeOf(operation: string, input: unknown): SealChange | undefined {
  const { Approval: _, ...members } = Object(input);
  if (operation === 'AddSealSlot') return { change: 'add', slot: members as NewSlot };
  if (operation === 'RemoveSealSlot') return { change: 'remove', id: members.Id };
  return operation === 'RotateSeal' ? { change: 'rotate' } : undefined;
}

/**
 * Permits the change until the result is disposed. The path `seal` comes from the API process, which may be
 * compromised, so a command that runs as root writes with the permissions of that file's owner. Throws
 * Failure.
 */
export function permitChange(seal: string, change: SealChange): Disposable {
  try {
    using _ = actAsOwner(seal);
    const permit = writePermit(seal, change);
    return {
      [Symbol.dispose]() {
        using _ = actAsOwner(seal);
        rmSync(permit, { force: true });
      },
    };
  } catch (error) {
    throw new Failure(
      `To change the seal, this command must write to ${dirname(seal)}: ${messageOf(error)}.\n` +
        "Run it on the server, as root or as the server's user. If that folder is read-only, start the server with a copy of the seal in a writable one.",
      undefined,
      error,
    );
  }
}
