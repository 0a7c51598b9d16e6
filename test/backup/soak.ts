/** npm run soak -- backup [ROUNDS] */
import { startSite, survivesDisasters } from './site.ts';

const rounds = Number(process.argv[2] ?? 20);
await using site = await startSite();
await survivesDisasters(site, rounds);
console.log(`Nothing was lost in ${rounds} disasters.`);
