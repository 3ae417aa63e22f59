// Sets style properties one by one. The `styleMap` of Lit writes a style attribute, which the security policy forbids.
import { Directive, directive } from './vendor/lit.js';

export const place = directive(class extends Directive {
  render() {}

  update({ element }, [properties]) {
    for (const name in this.last) if (!(name in properties)) element.style.removeProperty(name);
    for (const name in properties) {
      if (this.last?.[name] !== properties[name]) element.style.setProperty(name, properties[name]);
    }
    this.last = properties;
  }
});
