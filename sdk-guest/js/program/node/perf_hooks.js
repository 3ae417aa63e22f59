export { performance } from '../clock.js';
