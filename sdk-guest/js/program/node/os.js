import { HOME } from '../source.js';

export const EOL = '\n';
export const arch = () => process.arch;
export const availableParallelism = () => 1;
export const cpus = () => [{ model: 'wasm32', speed: 0 }];
export const endianness = () => 'LE';
export const homedir = () => HOME;
export const hostname = () => 'manes';
export const platform = () => process.platform;
export const release = () => '0.2';
export const tmpdir = () => '/tmp';
export const type = () => 'WASI';
