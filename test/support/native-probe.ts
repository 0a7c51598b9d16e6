/**
 * Stands for hostile code that has left Node's permission model in a process that signs. It opens the paths
 * in its arguments through the C library, and reports which it could read and write.
 */
const { functions: libc } = process.getBuiltinModule('node:ffi').dlopen(null, {
  open: { arguments: ['string', 'i32'], return: 'i32' },
});
const [O_RDONLY, O_WRONLY] = [0, 1];
const opened = (flags: number) => process.argv.slice(2).filter((path) => libc.open(path, flags) >= 0);
process.send?.({ readable: opened(O_RDONLY), writable: opened(O_WRONLY) }, () => process.exit());
