/**
 * The tag by which the server shows how many administrators must approve a key export from an HSM cluster.
 * Its value is what the HSMs report, and it is absent if they have no quorum.
 */
export const QUORUM_TAG = 'lockholm:quorum';
