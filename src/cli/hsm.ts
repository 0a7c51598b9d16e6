/**
 * `lockholm hsm`: a tenant's commands for its HSMs, over TLS that terminates inside the HSM. They are named
 * as in cloudhsm-cli.
 */
import type { Command } from 'commander';
import { registerActivate } from './hsm/activate.ts';
import { registerList as registerAuditList } from './hsm/audit/list.ts';
import { registerSave } from './hsm/audit/save.ts';
import { registerVerify as registerAuditVerify } from './hsm/audit/verify.ts';
import { registerBackup } from './hsm/backup.ts';
import { registerRenew } from './hsm/certificate/renew.ts';
import { registerShow } from './hsm/certificate/show.ts';
import { applyCloudHsmVariables } from './hsm/cloudhsm-variables.ts';
import { registerZeroize as registerClusterZeroize } from './hsm/cluster/zeroize.ts';
import { registerReplace as registerClusterKeyReplace } from './hsm/cluster-key/replace.ts';
import { registerDecrypt } from './hsm/crypto/decrypt.ts';
import { registerEncrypt } from './hsm/crypto/encrypt.ts';
import { registerSignatures } from './hsm/crypto/signatures.ts';
import { registerDeviceCheck } from './hsm/device/check.ts';
import { registerDeviceLogin } from './hsm/device/login.ts';
import { registerGiveUp } from './hsm/give-up.ts';
import { registerInfo } from './hsm/info.ts';
import { registerDelete as registerKeyDelete } from './hsm/key/delete.ts';
import { registerExportToKms } from './hsm/key/export-to-kms.ts';
import { registerGenerateAsymmetricPair } from './hsm/key/generate-asymmetric-pair.ts';
import { registerGenerateFile } from './hsm/key/generate-file.ts';
import { registerGenerateSymmetric } from './hsm/key/generate-symmetric.ts';
import { registerImport } from './hsm/key/import.ts';
import { registerList as registerKeyList } from './hsm/key/list.ts';
import { registerReceipts } from './hsm/key/receipts.ts';
import { registerSetAttribute } from './hsm/key/set-attribute.ts';
import { registerSharing } from './hsm/key/sharing.ts';
import { registerUnwrap } from './hsm/key/unwrap.ts';
import { registerWrap } from './hsm/key/wrap.ts';
import { registerApprove as registerMemberApprove } from './hsm/member/approve.ts';
import { registerList as registerMemberList } from './hsm/member/list.ts';
import { registerMode } from './hsm/mode.ts';
import { registerPkcs11 } from './hsm/pkcs11.ts';
import { applyClusterProfile } from './hsm/profile-defaults.ts';
import { registerApprove } from './hsm/quorum/approve.ts';
import { registerQuorum } from './hsm/quorum/set.ts';
import { registerVerify as registerReceiptVerify } from './hsm/receipt/verify.ts';
import { registerTamperAnswer } from './hsm/tamper-answer.ts';
import { registerUnlock } from './hsm/unlock.ts';
import { registerReplace } from './hsm/unlock-code/replace.ts';
import { registerChangePassword } from './hsm/user/change-password.ts';
import { registerCreate } from './hsm/user/create.ts';
import { registerDelete as registerUserDelete } from './hsm/user/delete.ts';
import { registerList as registerUserList } from './hsm/user/list.ts';
import { registerZeroize } from './hsm/zeroize.ts';

export function registerHsm(program: Command): void {
  const hsm = program
    .command('hsm')
    .summary('Manage CloudHSM clusters, their users and keys')
    .description(
      'Manage CloudHSM clusters, their users and their keys, as cloudhsm-cli does on AWS. Connections use TLS that terminates inside the HSM. See docs/kms/cloudhsm-clusters.md.',
    )
    .hook('preAction', (_, command) => {
      applyCloudHsmVariables(command);
      return applyClusterProfile(command);
    });
  registerInfo(hsm);
  registerUnlock(hsm);
  registerReplace(
    hsm
      .command('unlock-code')
      .summary('Manage the unlock code')
      .description(
        'Manage the unlock code. In manual unlock (attended) mode, an HSM needs this code after each restart.',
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
  registerGiveUp(hsm);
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
