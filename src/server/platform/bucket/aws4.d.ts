/** The part of aws4 that is used here. The package has no types. */
declare module 'aws4' {
  interface Aws4Request {
    service?: string;
    region?: string;
    method?: string;
    host?: string;
    path?: string;
    headers?: Record<string, string | number>;
    body?: string | Buffer;
    /** In the query, and not in headers. */
    signQuery?: boolean;
    extraHeadersToIgnore?: Record<string, boolean>;
  }
  const aws4: {
    sign(
      request: Aws4Request,
      credentials: { accessKeyId: string; secretAccessKey: string; sessionToken?: string },
    ): Aws4Request;
  };
  export default aws4;
}
