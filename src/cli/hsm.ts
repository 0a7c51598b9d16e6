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
    .summary('manage and use HSMs')
    .description(
      'activate, unlock and use HSMs, over TLS that terminates inside them: docs/kms/cloudhsm-clusters.md',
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
      .description('the unlock code, which opens stopped HSMs of an attended cluster'),
  );
  registerClusterKeyReplace(
    hsm.command('cluster-key').description('the key that certifies the HSMs, which clients pin'),
  );
  const certificate = hsm
    .command('certificate')
    .description('the certificate that your CA signed for the cluster');
  registerShow(certificate);
  registerRenew(certificate);
  registerBackup(hsm);
  registerGiveUp(hsm);
  registerMode(hsm);
  registerTamperAnswer(hsm);
  registerQuorum(hsm);
  registerApprove(hsm);
  const device = hsm.command('device').description('PKCS#11 devices that hold the keys of a cluster');
  registerDeviceCheck(device);
  registerDeviceLogin(device);
  registerUsers(hsm.command('user').description('administrators and crypto users'));
  registerMembers(hsm.command('member').description('list and approve the HSMs of a cluster'));
  registerKeys(hsm.command('key').description('the keys of a crypto user'));
  const crypto = hsm.command('crypto').description('encrypt, decrypt, sign and verify inside an HSM');
  registerEncrypt(crypto);
  registerDecrypt(crypto);
  registerPkcs11(hsm);
  registerSignatures(crypto);
  registerReceiptVerify(hsm.command('receipt').description('read and verify receipts, which HSMs sign'));
  const audit = hsm.command('audit').description('read the signed audit log of an HSM');
  registerAuditList(audit);
  registerSave(audit);
  registerAuditVerify(audit);
  registerZeroize(hsm);
  const cluster = hsm.command('cluster').description('all HSMs of a cluster at once');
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
    description: 'let another crypto user use a key, but not delete, wrap or share it',
    done: 'may use',
  });
  registerSharing(key, {
    name: 'unshare',
    message: 'unshareKey',
    description: 'revoke the permission of another crypto user to use a key',
    done: 'may no longer use',
  });
}
