export { append, get, put, remove, scan, search } from '../wit/manes/memory/memory.component.js';
export { add, addMember, removeMember } from '../wit/manes/memory/memory.component.js';
