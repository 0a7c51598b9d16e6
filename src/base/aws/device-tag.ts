/**
 * The tag by which CreateCluster names the hardware HSM (PKCS #11 token) that is to hold the cluster's keys.
 */
export const DEVICE_TAG = 'lockholm:device';

/** The pattern of a hardware HSM's name. */
export const DEVICE_NAME = /^[a-z0-9][a-z0-9-]{0,31}$/;
