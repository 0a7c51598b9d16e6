/** npm run pictures: redraws the pictures in docs/images/. It needs `chromium` on the PATH. */
import { ensureConsoleBuilt } from '../bootstrap/console.mjs';
import { ensureInstalled, ensurePackageInstalled } from '../bootstrap/install.mjs';
import { Failure, main, pinnedNode, run } from '../bootstrap/project.mjs';

await main(async () => {
  await ensureInstalled();
  await ensurePackageInstalled('site');
  await ensureConsoleBuilt();
  for (const program of ['site/diagrams.mjs', 'tools/docs/screenshot.ts']) {
    const { code } = await run(pinnedNode, [program]);
    if (code !== 0) throw new Failure(`${program} failed; its messages are above.`);
  }
});
