// `#models` in a server. It has no models of the host, so a request to a provider is plain HTTP.

/** @type {typeof import('../models.js').outages} */
export const outages = [];

/** @type {typeof import('../models.js').answerOfModel} */
export const answerOfModel = () => undefined;
