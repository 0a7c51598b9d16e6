/** The tag by which CreateCluster names the device that is to hold the cluster's keys. */
export const DEVICE_TAG = 'lockholm:device';

/** The form of that name. */
export const DEVICE_NAME = /^[a-z0-9][a-z0-9-]{0,31}$/;
