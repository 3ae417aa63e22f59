import { setup } from '../channel.js';

export * as relay from '#relay';

const granted = Object.entries({ ...process.env, ...setup.env });

export const getEnvironment = () => granted;
