/** Returns the variables that a child process outside the sandbox starts with. It inherits no others. */
export function childEnvironment(): NodeJS.ProcessEnv {
  const { NODE_COMPILE_CACHE, TMPDIR } = process.env;
  return {
    TZ: 'UTC',
    ...(NODE_COMPILE_CACHE !== undefined && { NODE_COMPILE_CACHE }),
    ...(TMPDIR !== undefined && { TMPDIR }),
  };
}
