export { default } from 'node:process';
