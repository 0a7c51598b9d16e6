/**
 * The instructions for handing an HSM cluster's unlock code, which decrypts the HSMs' files, to a person who
 * is not one of its users.
 *
 * With the code and a backup, a person can decrypt every key without any HSM, and so bypass the quorum of
 * administrators who must approve an export. Moving the code's file is not enough, because the administrator
 * who activated the cluster has seen the code. So the code is replaced on the holder's machine, and the
 * backups that the former code decrypts are deleted.
 */
import { secretsTagCommand } from '@lockholm/base/aws/secrets-tag';
import { changePasswordCommand } from '../../../hsm-client/quorum-state.ts';

/** The steps up to the replacement of the code. */
export const holderSteps = (clusterId: string): string =>
  `The unlock code and a backup yield EVERY key, without approval. So the custody report counts the quorum only when a separate unlock-code holder alone has the code. Unless you have done this since the quorum last changed:
  1. Choose an unlock-code holder who has no password of the HSMs, no access key of the account, and no access to the machines
     or their backups.
  2. On the holder's machine, an administrator runs this, has it approved, and runs it again:
       lockholm hsm unlock-code replace --cluster-id ${clusterId} --user NAME
  3. The holder stores the new code, and the administrator follows the steps that are printed with it.`;

/** The steps after `user` has replaced the code. */
export const stepsAfterReplacement = (clusterId: string, user: string): string =>
  `The cluster has a quorum. If only the unlock-code holder has seen this code, continue on another machine:
  1. Change the password that you typed here:
       ${changePasswordCommand(user)}
  2. Give the holder the former unlock code too. Only that code opens the earlier backups.
  3. Delete the line unlock-code from every copy of the store's secrets file, and erase every other copy of the code.
     Keep the rest, but erase it from the machines of the server and the HSMs (${clusterId}*, in ~/lockholm-secrets or the recovery folder).
  4. Only then tell the custody report, which cannot check it, that the files are gone and an unlock-code holder has the code:
       ${secretsTagCommand(clusterId, 'holder')}
  5. See how to get rid of the earlier backups:
       lockholm custody ask "HSM user" ${clusterId} --steps
If an administrator has seen this code, use this in step 4:
  ${secretsTagCommand(clusterId, 'elsewhere')}`;
