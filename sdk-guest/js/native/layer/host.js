import { turn } from '../channel.js';

export * as relay from '#relay';

const granted = Object.entries({ ...process.env, ...turn.env });

export const getEnvironment = () => granted;
