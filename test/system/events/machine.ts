/**
 * One server with a backup repository. For root, its disk is ext4 on a loop device, which can be filled and
 * lose power.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { initRepository } from '../../../src/backup/repository/folder.ts';
import { Checker } from '../../../tools/cluster/checker.ts';
import { Client } from '../../../tools/cluster/client.ts';
import { reservePorts } from '../../support/free-address.ts';
import { waitFor } from '../../support/polling.ts';
import { SiteServer } from '../../tools/cluster/site.ts';
import { descendantsOf, kill, survivors } from '../chaos/processes.ts';
import { readCredentials } from '../clients/environment.ts';

/** The ioctl EXT4_IOC_SHUTDOWN, with the flag EXT4_GOING_FLAGS_NOLOGFLUSH (linux/ext4.h). */
const SHUT_DOWN = 'open(F, "<", $ARGV[0]) or die $!; ioctl(F, 0x8004587d, my $flag = pack("L", 2)) or die $!';

export type Machine = Awaited<ReturnType<typeof startMachine>>;

export async function startMachine(started: AsyncDisposableStack) {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-machine-'));
  started.defer(() => rmSync(folder, { recursive: true }));
  const image = join(folder, 'image');
  const disk = join(folder, 'disk');
  const repository = join(folder, 'repository');
  mkdirSync(disk);
  writeFileSync(image, '');
  truncateSync(image, 8 * 1024 ** 3);
  execFileSync('mkfs.ext4', ['-q', '-m0', '-E', 'lazy_itable_init,lazy_journal_init', image]);
  // With these options the kernel writes nothing in the background during the test.
  const mount = ['-o', 'loop,noinit_itable,commit=600', image, disk];
  const isMounted = spawnSync('mount', mount).status === 0;
  started.defer(() => void spawnSync('umount', ['--lazy', disk]));
  await initRepository(repository, 'repository');

  const args = ['--backup', repository, '--volume-listen', '127.0.0.1:0'];
  const node = new SiteServer(join(disk, 'data'), await reservePorts(), args);
  started.defer(() => node.stop());
  await node.start();
  const credentials = readCredentials(node.server.credentialsFile);
  // The checker follows the data folder when it moves.
  const link = join(folder, 'current');
  symlinkSync(node.data, link);
  return {
    node,
    link,
    repository,
    /** Undefined if no loop device can be mounted. */
    disk: isMounted ? disk : undefined,
    nodes: [node],
    clients: [new Client(node.endpoint, credentials, 1)],
    checker: await Checker.create(new Client(node.endpoint, credentials, 3), link),
    /**
     * Freezes the processes, shuts the file system down without writing its cache or its journal, and mounts
     * it again. Whatever was not synced is then gone, which `kill -9` cannot show.
     */
    async cutPower(): Promise<void> {
      const unsynced = join(disk, crypto.randomUUID());
      const processes = descendantsOf(node.server.pid);
      for (const pid of processes) process.kill(pid, 'SIGSTOP');
      writeFileSync(unsynced, 'only in the cache');
      execFileSync('perl', ['-e', SHUT_DOWN, disk]);
      processes.forEach(kill);
      await node.server.kill();
      assert.deepEqual(await survivors(processes, 60_000), []);
      await waitFor('the disk is unmounted', () => spawnSync('umount', [disk]).status === 0);
      // Another test's mount namespace may have a copy of the mount, and mounting again would then reuse the
      // file system that was shut down. Removing the mount point detaches every copy.
      rmdirSync(disk);
      await waitFor('the loop device is free', () => execFileSync('losetup', ['-j', image]).length === 0);
      mkdirSync(disk);
      execFileSync('mount', mount);
      assert.ok(!existsSync(unsynced) || readFileSync(unsynced, 'utf8') === '', 'the cut has lost no cache');
    },
  };
}
