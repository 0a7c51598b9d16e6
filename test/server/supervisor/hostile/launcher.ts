/**
 * Confines the API process as Linux 5.19 does. Later kernels also stop its signals and its use of Unix
 * sockets.
 */
if (process.env.CURES === 'off') await import('./without-cures.ts');
const { launch } = await import('../../../../src/base/processes/launch.ts');
await launch(2);

export {};
