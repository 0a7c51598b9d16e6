/**
 * The steps for moving the server's root key to a key host, a separate machine that performs key operations.
 * Custody answers recommend this against an attacker with root. ../simulate/key-host.ts simulates the effect.
 */

import { OWN_PREMISES } from '@lockholm/custody-rules/jurisdictions';
import type { People } from '@lockholm/custody-rules/people';
import { ROTATE_SEAL, TAKE_RECOVERY_FOLDER } from '@lockholm/custody-rules/seal-steps';
import { declareKeyHost } from '@lockholm/custody-rules/server-vocabulary';
import { isDeclared, isOnServer, type Machine, machinesOf, presentKeyHosts } from '../../collect/state.ts';

const CONSIDER_COST =
  'Consider the cost first. Someone who steals the server can then use the keys until you revoke its access, even if the server must be unsealed manually. They keep any data or data keys that they have decrypted.';

const NEEDS_KEY_HOST =
  'No account can use its keys during the move, or later while the key host is unreachable.';

const MOVE_SEAL = [
  'Install Lockholm on a second machine on your own premises, and copy the seal there as SEAL_COPY. KEY_HOST is its address.',
  'On the key host: lockholm init --as key-host --existing-seal SEAL_COPY --server SERVER_ADDRESS --address KEY_HOST --recovery-folder RECOVERY_FOLDER',
  'Make sure that it runs, and stop the server. CODE is the code that it has printed, and KEY_FILE is a new file outside the server’s data folder.',
  'On the stopped server: echo CODE | lockholm seal move --machine - --key-file KEY_FILE --yes',
  'Start the server.',
];

const LEAVE_SERVER =
  'Move the key host to a second machine on your own premises, whose address is KEY_HOST: docs/deployment/key-host.md.';

const ON_EVERY_NODE = 'On several nodes, every node needs these steps: docs/deployment/key-host.md.';

const ROTATE = [
  'On the key host: lockholm seal rotate --permit',
  ROTATE_SEAL,
  'On the key host: lockholm seal save',
];

/**
 * Returns the remediation after which a key host protects newly created key material. Its `steps` are empty
 * if that is already the case.
 */
export function keyHostRemediation(machine: Machine, people: People) {
  const seals = machinesOf(machine).map(({ seal }) => seal);
  const isMoved = seals.every(({ isOnKeyHost }) => isOnKeyHost);
  const hosts = presentKeyHosts(machine);
  const isLocal = hosts.some((each) => isOnServer(each, machine));
  const undeclared = hosts.filter((each) => !isOnServer(each, machine) && !isDeclared(each, people));
  // The steps that remove old copies of the seal from the server's machines.
  const removals = [...new Set(seals.flatMap(({ earlierSealSteps = [] }) => earlierSealSteps))];
  // Rotate if the current root key has been on the server. A high-availability cluster also needs a rotation
  // after removals, because a node's old copies of the seal stay on record until then.
  const needsRotation = machine.keyHosts?.since === undefined || (machine.nodes && removals.length > 0);
  const steps = [
    ...(isMoved ? [] : [CONSIDER_COST]),
    ...removals.filter((step) => step !== ROTATE_SEAL),
    ...(isMoved ? [] : MOVE_SEAL),
    ...(isMoved && isLocal ? [LEAVE_SERVER] : []),
    ...(!isMoved && machine.nodes ? [ON_EVERY_NODE] : []),
    ...(!isMoved && machine.hasRecoveryKey ? [TAKE_RECOVERY_FOLDER] : []),
    ...(!isMoved || isLocal ? [declareKeyHost('KEY_HOST', OWN_PREMISES)] : []),
    ...undeclared.map(({ host }) => declareKeyHost(host, 'COMPANY_OR_NOBODY')),
    ...(needsRotation ? ROTATE : []),
  ];
  const what =
    isMoved && !isLocal ? 'finish setting up the key host' : 'move the server’s keys to a key host';
  return { what, impact: isMoved && !isLocal ? [] : [NEEDS_KEY_HOST], steps: [...new Set(steps)] };
}
