/** A server that listens on `[::]`, which `lockholm init` and the container image choose. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';

// Subjects: src/base/net/ src/server/startup/
await fileNeedsOneServer('it chooses the address on which the server listens');
await requirePrograms('cc');

const hasIpv6 = Object.values(networkInterfaces()).some((all) =>
  all?.some(({ address }) => address === '::1'),
);

test('policies, trusted proxies and audit events see an IPv4 client at its IPv4 address', async (t) => {
  const server = await startServer({ listen: '[::]:0', args: ['--trusted-proxies=127.0.0.1'] });
  t.after(server.stop);
  const { port } = new URL(server.endpoint);
  const call = anyCaller({ ...server, endpoint: `http://127.0.0.1:${port}` });
  const user = { UserName: 'probe' };
  succeeded(await call('iam:CreateUser', user));
  const { accessKeyId, secretAccessKey } = credentialsIn(succeeded(await call('iam:CreateAccessKey', user)));
  const credentials = { accessKeyId, secretAccessKey };

  for (const [operator, value, headers, isAllowed] of [
    ['IpAddress', '127.0.0.0/8', {}, true],
    ['IpAddress', '::/0', {}, false],
    ['StringEquals', '127.0.0.1', {}, true],
    ['StringEquals', '192.0.2.7', { 'X-Forwarded-For': '::ffff:192.0.2.7' }, true],
    ['IpAddress', '::/0', { 'X-Forwarded-For': '2001:db8::1' }, true],
  ] as const) {
    const Condition = { [operator]: { 'aws:SourceIp': value } };
    const PolicyDocument = policyOf({ Effect: 'Allow', Action: '*', Resource: '*', Condition });
    succeeded(await call('iam:PutUserPolicy', { ...user, PolicyName: 'probe', PolicyDocument }));
    // KMS and the other services read their requests in different ways.
    for (const action of ['kms:ListKeys', 'iam:ListUsers']) {
      const { status } = await call(action, {}, { credentials, headers });
      assert.equal(status === 200, isAllowed, `${action} with ${JSON.stringify(Condition)}`);
    }
  }
  const { stdout } = await lockholm(['audit', 'tail', '--json', '--data', server.data]);
  assert.match(stdout, /"127\.0\.0\.1"/);
  assert.doesNotMatch(stdout, /"::ffff:/);
  if (hasIpv6) assert.ok((await fetch(`http://[::1]:${port}/`)).status < 500);
});

/**
 * A library for LD_PRELOAD that makes `socket` fail for IPv6, as it does on a kernel that was booted with
 * `ipv6.disable=1`. The server's child processes inherit the seccomp filter.
 */
const WITHOUT_IPV6 = `
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
__attribute__((constructor)) static void disable_ipv6(void) {
  struct sock_filter filter[] = {
    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_socket, 0, 3),
    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[0])),
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AF_INET6, 0, 1),
    BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EAFNOSUPPORT),
    BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {sizeof filter / sizeof *filter, filter};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program);
}`;

test('on a kernel without IPv6, the server listens on IPv4', async (t) => {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-ipv4-'));
  t.after(() => folder.remove());
  const LD_PRELOAD = join(folder.path, 'without-ipv6.so');
  execFileSync('cc', ['-shared', '-fPIC', '-o', LD_PRELOAD, '-x', 'c', '-'], { input: WITHOUT_IPV6 });
  const server = await startServer({ listen: '[::]:0', env: { LD_PRELOAD } });
  t.after(server.stop);
  succeeded(await anyCaller(server)('kms:ListKeys'));
  await assert.rejects(fetch(`http://[::1]:${new URL(server.endpoint).port}/`), TypeError);
});
