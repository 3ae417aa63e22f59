/* The part of the C API of CPython 3.14 on wasm32 that the recipes in C use.
 *
 * componentize-py has no headers, and those of the user's Python are for another version and processor.
 * Macros call exported functions wherever possible, so that few layouts have to be known here. A source
 * that needs anything else fails to compile.
 */
#pragma once

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define PY_VERSION_HEX 0x030e00f0

/* Objects */

typedef intptr_t Py_ssize_t;
typedef struct PyTypeObject PyTypeObject;
typedef struct { Py_ssize_t ob_refcnt; PyTypeObject *ob_type; } PyObject;
typedef struct { PyObject ob_base; Py_ssize_t ob_size; } PyVarObject;

#define PyObject_HEAD PyObject ob_base;
/* This count marks an object as static and immortal. */
#define PyObject_HEAD_INIT(type) {7 << 28, type},
#define PyVarObject_HEAD_INIT(type, size) {PyObject_HEAD_INIT(type) size},
#define Py_TYPE(object) (((PyObject *)(object))->ob_type)
#define Py_INCREF(object) Py_IncRef((PyObject *)(object))
#define Py_DECREF(object) Py_DecRef((PyObject *)(object))
#define Py_XDECREF Py_DECREF
#define Py_None (&_Py_NoneStruct)
#define Py_RETURN_NONE return Py_None
#define PyObject_New(layout, type) ((layout *)_PyObject_New(type))
#define PyObject_Del PyObject_Free

extern PyObject _Py_NoneStruct;
void Py_IncRef(PyObject *);
void Py_DecRef(PyObject *);
PyObject *_PyObject_New(PyTypeObject *);
void PyObject_Free(void *);

/* Functions */

typedef PyObject *(*PyCFunction)(PyObject *, PyObject *);
typedef PyObject *(*getter)(PyObject *, void *);
typedef int (*setter)(PyObject *, PyObject *, void *);
typedef int (*initproc)(PyObject *, PyObject *, PyObject *);
typedef void (*destructor)(PyObject *);
typedef struct { const char *ml_name; PyCFunction ml_meth; int ml_flags; const char *ml_doc; } PyMethodDef;
typedef struct { const char *name; getter get; setter set; const char *doc; void *closure; } PyGetSetDef;

enum { METH_VARARGS = 1, METH_KEYWORDS = 2, METH_NOARGS = 4, METH_FASTCALL = 128 };
#define PyDoc_STRVAR(name, text) static const char name[] = text

Py_ssize_t PyVectorcall_NARGS(size_t);
int PyArg_ParseTuple(PyObject *, const char *, ...);
int PyArg_ParseTupleAndKeywords(PyObject *, PyObject *, const char *, char *const *, ...);
PyObject *Py_BuildValue(const char *, ...);

/* Types */

struct PyTypeObject {
    PyVarObject ob_base;
    const char *tp_name;
    Py_ssize_t tp_basicsize, tp_itemsize;
    destructor tp_dealloc;
    Py_ssize_t tp_vectorcall_offset;
    void *tp_getattr, *tp_setattr, *tp_as_async, *tp_repr, *tp_as_number, *tp_as_sequence, *tp_as_mapping;
    void *tp_hash, *tp_call, *tp_str, *tp_getattro, *tp_setattro, *tp_as_buffer;
    unsigned long tp_flags;
    const char *tp_doc;
    void *tp_traverse, *tp_clear, *tp_richcompare;
    Py_ssize_t tp_weaklistoffset;
    void *tp_iter, *tp_iternext, *tp_methods, *tp_members, *tp_getset, *tp_base, *tp_dict;
    void *tp_descr_get, *tp_descr_set;
    Py_ssize_t tp_dictoffset;
    initproc tp_init;
    PyObject *(*tp_alloc)(PyTypeObject *, Py_ssize_t);
    PyObject *(*tp_new)(PyTypeObject *, PyObject *, PyObject *);
    void (*tp_free)(void *);
    void *tp_is_gc, *tp_bases, *tp_mro, *tp_cache, *tp_subclasses, *tp_weaklist, *tp_del;
    unsigned int tp_version_tag;
    destructor tp_finalize;
    PyObject *(*tp_vectorcall)(PyObject *, PyObject *const *, size_t, PyObject *);
    unsigned char tp_watched;
    uint16_t tp_versions_used;
};
typedef struct { int slot; void *pfunc; } PyType_Slot;
typedef struct { const char *name; int basicsize, itemsize; unsigned int flags; PyType_Slot *slots; } PyType_Spec;

enum { Py_tp_dealloc = 52, Py_tp_doc = 56, Py_tp_init = 60, Py_tp_methods = 64, Py_tp_new = 65, Py_tp_getset = 73 };
#define Py_TPFLAGS_DEFAULT 0
#define Py_TPFLAGS_IMMUTABLETYPE (1UL << 8)
#define Py_TPFLAGS_BYTES_SUBCLASS (1UL << 27)
#define Py_TPFLAGS_UNICODE_SUBCLASS (1UL << 28)

int PyType_Ready(PyTypeObject *);
PyObject *PyType_FromModuleAndSpec(PyObject *, PyType_Spec *, PyObject *);

/* Modules */

typedef struct { int slot; void *value; } PyModuleDef_Slot;
typedef struct PyModuleDef {
    struct { PyObject ob_base; void *m_init; Py_ssize_t m_index; PyObject *m_copy; } m_base;
    const char *m_name, *m_doc;
    Py_ssize_t m_size;
    PyMethodDef *m_methods;
    PyModuleDef_Slot *m_slots;
    void *m_traverse, *m_clear, *m_free;
} PyModuleDef;

enum { Py_mod_exec = 2, Py_mod_multiple_interpreters = 3, Py_mod_gil = 4 };
#define Py_MOD_PER_INTERPRETER_GIL_SUPPORTED ((void *)2)
#define Py_MOD_GIL_NOT_USED ((void *)1)
#define PYTHON_API_VERSION 1013
#define PyMODINIT_FUNC PyObject *
#define PyModuleDef_HEAD_INIT {PyObject_HEAD_INIT(NULL) NULL, 0, NULL}
#define PyModule_Create(definition) PyModule_Create2(definition, PYTHON_API_VERSION)

PyObject *PyModuleDef_Init(PyModuleDef *);
PyObject *PyModule_Create2(PyModuleDef *, int);
int PyModule_AddIntConstant(PyObject *, const char *, long);
int PyModule_AddObject(PyObject *, const char *, PyObject *);
int PyModule_AddStringConstant(PyObject *, const char *, const char *);
int PyModule_AddType(PyObject *, PyTypeObject *);

/* Errors */

extern PyObject *PyExc_TypeError;
PyObject *PyErr_Format(PyObject *, const char *, ...);
PyObject *PyErr_NoMemory(void);
PyObject *PyErr_Occurred(void);
void PyErr_SetString(PyObject *, const char *);

/* Numbers */

unsigned long long PyLong_AsUnsignedLongLongMask(PyObject *);
PyObject *PyLong_FromLong(long);
PyObject *PyLong_FromUnsignedLong(unsigned long);
PyObject *PyLong_FromUnsignedLongLong(unsigned long long);
PyObject *PyNumber_Add(PyObject *, PyObject *);
PyObject *PyNumber_Lshift(PyObject *, PyObject *);

/* Bytes and buffers */

typedef struct {
    void *buf;
    PyObject *obj;
    Py_ssize_t len, itemsize;
    int readonly, ndim;
    char *format;
    Py_ssize_t *shape, *strides, *suboffsets;
    void *internal;
} Py_buffer;

#define PyBUF_SIMPLE 0
#define PyBytes_Check(object) ((Py_TYPE(object)->tp_flags & Py_TPFLAGS_BYTES_SUBCLASS) != 0)
#define PyBytes_AS_STRING PyBytes_AsString
#define PyBytes_GET_SIZE PyBytes_Size

char *PyBytes_AsString(PyObject *);
Py_ssize_t PyBytes_Size(PyObject *);
PyObject *PyBytes_FromStringAndSize(const char *, Py_ssize_t);
int PyObject_GetBuffer(PyObject *, Py_buffer *, int);
int PyBuffer_FillInfo(Py_buffer *, PyObject *, void *, Py_ssize_t, int, int);
void PyBuffer_Release(Py_buffer *);

/* Strings */

typedef uint8_t Py_UCS1;

#define PyUnicode_Check(object) ((Py_TYPE(object)->tp_flags & Py_TPFLAGS_UNICODE_SUBCLASS) != 0)
#define PyUnicode_1BYTE_DATA(object) ((Py_UCS1 *)PyUnicode_DATA(object))

void *PyUnicode_DATA(PyObject *);
PyObject *PyUnicode_New(Py_ssize_t, uint32_t);
PyObject *PyUnicode_FromString(const char *);
PyObject *PyUnicode_FromStringAndSize(const char *, Py_ssize_t);
int PyUnicode_CompareWithASCIIString(PyObject *, const char *);

/* Collections */

#define PyTuple_GET_ITEM PyTuple_GetItem
#define PyTuple_GET_SIZE PyTuple_Size

PyObject *PyTuple_GetItem(PyObject *, Py_ssize_t);
Py_ssize_t PyTuple_Size(PyObject *);
PyObject *PyDict_GetItemString(PyObject *, const char *);
int PyDict_Next(PyObject *, Py_ssize_t *, PyObject **, PyObject **);

/* Threads. A component has only one. */

typedef struct { uint8_t bits; } PyMutex;

#define PyMutex_Lock(mutex) ((void)(mutex))
#define PyMutex_Unlock(mutex) ((void)(mutex))
#define Py_BEGIN_ALLOW_THREADS {
#define Py_END_ALLOW_THREADS }
