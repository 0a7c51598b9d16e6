/**
 * The migration guide, from a second Lockholm. Unlike moto, it enforces the guide's policy for the source.
 */
import { test } from 'node:test';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { ACCOUNT, createAccount } from './sides.ts';
import { runStory } from './story.ts';

await requirePrograms('python-clients', 'sops', 'rclone');

test('unchanged clients read all their data after the other Lockholm is gone', async (t) => {
  const source = await startServer();
  const stop = () => source.stop();
  t.after(stop);
  await runStory({ ...(await createAccount(source, ACCOUNT)), name: new URL(source.endpoint).host, stop });
});
