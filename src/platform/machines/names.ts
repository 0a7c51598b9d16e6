/**
 * The names of the kinds of machine that can work for a server. They are separate from kinds.ts so that the
 * supervisor does not have to load that file.
 */

export const kindNames = ['key-host', 'hsm-host', 'tenant-hsm-host', 'volume-host'] as const;
export type KindName = (typeof kindNames)[number];
