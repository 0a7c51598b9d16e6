/** Type declarations for the part of aws4, the request signing library, that the bucket client uses. */
declare module 'aws4' {
  interface Aws4Request {
    service?: string;
    region?: string;
    method?: string;
    host?: string;
    path?: string;
    headers?: Record<string, string | number>;
    body?: string | Buffer;
    /** Whether to put the signature in the query string instead of the headers. */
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
