/**
 * The tag by which the server shows how many administrators must approve an export from a cluster. It follows
 * what the HSMs report, and is absent if they have no quorum.
 */
export const QUORUM_TAG = 'lockholm:quorum';
