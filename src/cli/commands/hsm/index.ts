/**
 * `lockholm hsm`: a tenant's commands for its HSMs, over TLS that terminates inside the HSM. The commands
 * have the same names as in AWS's cloudhsm-cli.
 */
import type { Command } from 'commander';
import { applyCloudHsmVariables } from '../../hsm-client/cloudhsm-variables.ts';
import { applyClusterProfile } from '../../hsm-client/profile-defaults.ts';
import { registerActivate } from './activate.ts';
import { registerList as registerAuditList } from './audit/list.ts';
import { registerSave } from './audit/save.ts';
import { registerVerify as registerAuditVerify } from './audit/verify.ts';
import { registerBackup } from './backup.ts';
import { registerRenew } from './certificate/renew.ts';
import { registerShow } from './certificate/show.ts';
import { registerZeroize as registerClusterZeroize } from './cluster/zeroize.ts';
import { registerReplace as registerClusterKeyReplace } from './cluster-key/replace.ts';
import { registerDecrypt } from './crypto/decrypt.ts';
import { registerEncrypt } from './crypto/encrypt.ts';
import { registerSignatures } from './crypto/signatures.ts';
import { registerDeviceCheck } from './device/check.ts';
import { registerDeviceLogin } from './device/login.ts';
import { registerInfo } from './info.ts';
import { registerDelete as registerKeyDelete } from './key/delete.ts';
import { registerExportToKms } from './key/export-to-kms.ts';
import { registerGenerateAsymmetricPair } from './key/generate-asymmetric-pair.ts';
import { registerGenerateFile } from './key/generate-file.ts';
import { registerGenerateSymmetric } from './key/generate-symmetric.ts';
import { registerImport } from './key/import.ts';
import { registerList as registerKeyList } from './key/list.ts';
import { registerReceipts } from './key/receipts.ts';
import { registerSetAttribute } from './key/set-attribute.ts';
import { registerSharing } from './key/sharing.ts';
import { registerUnwrap } from './key/unwrap.ts';
import { registerWrap } from './key/wrap.ts';
import { registerMarkLost } from './mark-lost.ts';
import { registerApprove as registerMemberApprove } from './member/approve.ts';
import { registerList as registerMemberList } from './member/list.ts';
import { registerMode } from './mode.ts';
import { registerPkcs11 } from './pkcs11.ts';
import { registerApprove } from './quorum/approve.ts';
import { registerQuorum } from './quorum/set.ts';
import { registerVerify as registerReceiptVerify } from './receipt/verify.ts';
import { registerTamperAnswer } from './tamper-answer.ts';
import { registerUnlock } from './unlock.ts';
import { registerReplace } from './unlock-code/replace.ts';
import { registerChangePassword } from './user/change-password.ts';
import { registerCreate } from './user/create.ts';
import { registerDelete as registerUserDelete } from './user/delete.ts';
import { registerList as registerUserList } from './user/list.ts';
import { registerZeroize } from './zeroize.ts';

export function registerHsm(program: Command): void {
  const hsm = program
    .command('hsm')
    .description(
      'Manage CloudHSM clusters, their users and their keys, as cloudhsm-cli does on AWS. Connections use TLS that terminates inside the HSM. See docs/kms/cloudhsm-clusters.md.',
    )
    .hook('preAction', async (_, command) => {
      applyCloudHsmVariables(command);
      await applyClusterProfile(command);
    });
  registerInfo(hsm);
  registerUnlock(hsm);
  registerReplace(
    hsm
      .command('unlock-code')
      .summary('Manage the unlock code')
      .description(
        'Manage the unlock code. In manual unlock mode, an HSM needs this code after each restart.',
      ),
  );
  registerClusterKeyReplace(
    hsm
      .command('cluster-key')
      .summary('Manage the cluster key')
      .description('Manage the cluster key. The cluster key certifies each HSM, and clients pin it.'),
  );
  const certificate = hsm
    .command('certificate')
    .summary('Show or renew the cluster certificate')
    .description(
      'Show or renew the cluster certificate. Your CA signs this certificate, and clients use it to authenticate the cluster.',
    );
  registerShow(certificate);
  registerRenew(certificate);
  registerBackup(hsm);
  registerMarkLost(hsm);
  registerMode(hsm);
  registerTamperAnswer(hsm);
  registerQuorum(hsm);
  registerApprove(hsm);
  const device = hsm
    .command('device')
    .summary('Use a hardware HSM (PKCS#11 token) to store a cluster’s keys')
    .description(
      'Use a hardware HSM (PKCS#11 token) to store a cluster’s keys. See docs/kms/hardware-hsms.md.',
    );
  registerDeviceCheck(device);
  registerDeviceLogin(device);
  registerUsers(
    hsm
      .command('user')
      .summary('Manage HSM users')
      .description(
        'Manage HSM users. Administrators manage users and approve HSMs. Crypto users own and use keys.',
      ),
  );
  registerMembers(
    hsm
      .command('member')
      .summary('List and approve the HSMs of a cluster')
      .description(
        'List and approve the HSMs of a cluster. Each member of a cluster holds the same keys and users.',
      ),
  );
  registerKeys(
    hsm
      .command('key')
      .summary('Manage keys in the HSMs')
      .description('Manage keys in the HSMs. A key belongs to the crypto user who created it.'),
  );
  const crypto = hsm.command('crypto').description('Encrypt, decrypt, sign and verify inside an HSM');
  registerEncrypt(crypto);
  registerDecrypt(crypto);
  registerPkcs11(hsm);
  registerSignatures(crypto);
  registerReceiptVerify(
    hsm
      .command('receipt')
      .summary('Verify HSM receipts')
      .description('Verify HSM receipts. An HSM signs a receipt when it exports or deletes a key.'),
  );
  const audit = hsm.command('audit').description('Read and verify the signed audit log of an HSM');
  registerAuditList(audit);
  registerSave(audit);
  registerAuditVerify(audit);
  registerZeroize(hsm);
  const cluster = hsm.command('cluster').description('Activate or zeroize a whole cluster');
  registerActivate(cluster);
  registerClusterZeroize(cluster);
}

function registerUsers(user: Command): void {
  registerCreate(user);
  registerUserList(user);
  registerUserDelete(user);
  registerChangePassword(user);
}

function registerMembers(member: Command): void {
  registerMemberList(member);
  registerMemberApprove(member);
}

function registerKeys(key: Command): void {
  registerGenerateSymmetric(key);
  registerGenerateAsymmetricPair(key);
  registerGenerateFile(key);
  registerSetAttribute(key);
  registerKeyList(key);
  registerKeyDelete(key);
  registerImport(key);
  registerWrap(key);
  registerExportToKms(key);
  registerUnwrap(key);
  registerReceipts(key);
  registerSharing(key, {
    name: 'share',
    message: 'shareKey',
    description: 'Allow another crypto user to use a key, but not to delete, wrap or share it',
    done: 'may use',
  });
  registerSharing(key, {
    name: 'unshare',
    message: 'unshareKey',
    description: 'Revoke another crypto user’s permission to use a key',
    done: 'may no longer use',
  });
}
