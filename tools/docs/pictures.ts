import { ensureConsoleBuilt } from '../bootstrap/console.mjs';
import { Failure, pinnedNode, run } from '../bootstrap/project.mjs';

/** Redraws the pictures in docs/images/. It needs the site's dependencies, and `chromium` on the PATH. */
export async function drawPictures(): Promise<void> {
  await ensureConsoleBuilt();
  for (const program of ['site/diagrams.mjs', 'tools/docs/screenshot.ts']) {
    const { code } = await run(pinnedNode, [program]);
    if (code !== 0) throw new Failure(`${program} failed; its messages are above.`);
  }
}
