/** Whether a host name belongs to one of AWS's partitions. */
export const isAwsHost = (host: string): boolean =>
  /\.(?:amazonaws\.(?:com|com\.cn|eu)|api\.aws)$/.test(host);
