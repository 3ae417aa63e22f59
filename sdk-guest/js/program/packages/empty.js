// Takes the place of the package server-only, which only keeps code out of a browser.

export const isServer = true;
