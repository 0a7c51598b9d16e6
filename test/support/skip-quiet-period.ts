/**
 * Makes the API process seem two minutes older at each look, so that a promotion need not wait for its
 * repository to stay unchanged (src/backup/restore/succession.ts). A server that preloads keep-quiet-period.ts
 * does wait.
 */
const uptime = process.uptime.bind(process);
let looks = 0;
// Test processes load this file too, with check-bounds.ts.
const isApiProcess = process.argv[1]?.includes('api-process') === true;
if (isApiProcess && !('keepsQuietPeriod' in globalThis)) process.uptime = () => uptime() + 120 * ++looks;
