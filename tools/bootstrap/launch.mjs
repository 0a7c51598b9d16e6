/**
 * npm run tour: installs if needed, then starts a temporary server and shows who could read a file under each way to
 * encrypt it (docs/try/who-can-read-it.md). `-- --keep` leaves the server running, with its console.
 */
import { runInForeground } from './foreground.mjs';
import { ensureInstalled } from './install.mjs';
import { inRoot, main } from './project.mjs';

await main(async () => {
  await ensureInstalled();
  runInForeground('tour', [inRoot('tools', 'tour', 'main.ts'), ...process.argv.slice(2)]);
});
