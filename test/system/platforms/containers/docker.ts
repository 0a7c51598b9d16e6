/** Runs Docker, with Compose, in the namespaces of a test. */
import { mkdirSync, symlinkSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { waitForSuccess } from '../../../support/polling.ts';
import { findProgram, putFirstOnPath } from '../../../support/programs.ts';
import { shell, startDaemon } from './shell.ts';

export async function startDocker(): Promise<void> {
  putFirstOnPath('containerd');
  putFirstOnPath('dockerd');
  const plugins = join(homedir(), '.docker', 'cli-plugins');
  mkdirSync(plugins, { recursive: true });
  symlinkSync(findProgram('docker-compose') ?? '', join(plugins, 'docker-compose'));
  startDaemon('dockerd', ['--data-root=/run/docker-data', '--exec-opt=native.cgroupdriver=cgroupfs']);
  await waitForSuccess('Docker to start', () => shell('docker version'));
}
