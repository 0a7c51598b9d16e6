/** The tag by which CreateCluster names the device that is to hold the cluster's keys. */
export const DEVICE_TAG = 'lockholm:device';
