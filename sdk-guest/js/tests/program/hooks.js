export async function resolve(specifier, context, next) {
  const found = await next(specifier, context);
  return found.url.endsWith('/program/host.js')
    ? next(new URL('host.js', import.meta.url).href, context)
    : found;
}
