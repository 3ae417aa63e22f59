/* The part of the C API of CPython 3.14 on wasm32 that the recipes in C use.
 *
 * componentize-py has no headers, and those of the user's Python are for another version and processor.
 * Macros call exported functions wherever possible, so that few layouts have to be known here. A source
 * that needs anything else fails to compile.
 */
#pragma once

#include <assert.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define PY_VERSION_HEX 0x030e00f0
#define PY_SSIZE_T_MAX INTPTR_MAX
#define Py_LOCAL_INLINE(type) static inline type
#define Py_MEMCPY memcpy

void *PyMem_Malloc(size_t);
void *PyMem_Realloc(void *, size_t);
void PyMem_Free(void *);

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
#define Py_XINCREF Py_INCREF
#define Py_XDECREF Py_DECREF
#define Py_SETREF(place, object) do { void *old_ = (place); (place) = (object); Py_DECREF(old_); } while (0)
#define Py_CLEAR(place) Py_SETREF(place, NULL)
#define Py_False Py_GetConstantBorrowed(1)
#define Py_True Py_GetConstantBorrowed(2)
#define Py_None (&_Py_NoneStruct)
#define Py_RETURN_NONE return Py_None
#define PyObject_New(layout, type) ((layout *)_PyObject_New(type))
#define PyObject_NEW PyObject_New
#define PyObject_Del PyObject_Free
#define PyObject_DEL PyObject_Free

extern PyObject _Py_NoneStruct;
void Py_IncRef(PyObject *);
void Py_DecRef(PyObject *);
PyObject *_PyObject_New(PyTypeObject *);
void PyObject_Free(void *);
void PyObject_ClearWeakRefs(PyObject *);
PyObject *Py_GetConstantBorrowed(unsigned int);
PyObject *Py_GenericAlias(PyObject *, PyObject *);
PyObject *PyObject_GetAttrString(PyObject *, const char *);
PyObject *PyObject_GetItem(PyObject *, PyObject *);
PyObject *PyObject_Repr(PyObject *);

/* Functions */

typedef PyObject *(*PyCFunction)(PyObject *, PyObject *);
typedef PyObject *(*getter)(PyObject *, void *);
typedef int (*setter)(PyObject *, PyObject *, void *);
typedef int (*initproc)(PyObject *, PyObject *, PyObject *);
typedef void (*destructor)(PyObject *);
typedef Py_ssize_t (*lenfunc)(PyObject *);
typedef PyObject *(*binaryfunc)(PyObject *, PyObject *);
typedef struct { const char *ml_name; PyCFunction ml_meth; int ml_flags; const char *ml_doc; } PyMethodDef;
typedef struct { const char *name; getter get; setter set; const char *doc; void *closure; } PyGetSetDef;
typedef struct { const char *name; int type; Py_ssize_t offset; int flags; const char *doc; } PyMemberDef;
typedef struct { lenfunc mp_length; binaryfunc mp_subscript; void *mp_ass_subscript; } PyMappingMethods;

enum { METH_VARARGS = 1, METH_KEYWORDS = 2, METH_NOARGS = 4, METH_O = 8, METH_CLASS = 16 };
enum { METH_COEXIST = 64, METH_FASTCALL = 128 };
#define PyDoc_STR(text) text
#define PyDoc_STRVAR(name, text) static const char name[] = text

Py_ssize_t PyVectorcall_NARGS(size_t);
int PyArg_ParseTuple(PyObject *, const char *, ...);
int PyArg_ParseTupleAndKeywords(PyObject *, PyObject *, const char *, char *const *, ...);
PyObject *Py_BuildValue(const char *, ...);
int PyCallable_Check(PyObject *);
PyObject *PyObject_Call(PyObject *, PyObject *, PyObject *);
PyObject *PyObject_CallMethod(PyObject *, const char *, const char *, ...);
PyObject *PyObject_CallObject(PyObject *, PyObject *);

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
#define Py_TPFLAGS_LONG_SUBCLASS (1UL << 24)
#define Py_TPFLAGS_LIST_SUBCLASS (1UL << 25)
#define Py_TPFLAGS_BYTES_SUBCLASS (1UL << 27)
#define Py_TPFLAGS_UNICODE_SUBCLASS (1UL << 28)
#define Py_TPFLAGS_DICT_SUBCLASS (1UL << 29)

extern PyTypeObject PyBytes_Type, PySlice_Type, PyTuple_Type, PyUnicode_Type;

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

PyObject *PyImport_ImportModule(const char *);
PyObject *PyModule_GetDict(PyObject *);
PyObject *PyModuleDef_Init(PyModuleDef *);
PyObject *PyModule_Create2(PyModuleDef *, int);
int PyModule_AddIntConstant(PyObject *, const char *, long);
int PyModule_AddObject(PyObject *, const char *, PyObject *);
int PyModule_AddStringConstant(PyObject *, const char *, const char *);
int PyModule_AddType(PyObject *, PyTypeObject *);

/* Errors */

extern PyObject *PyExc_IndexError, *PyExc_KeyboardInterrupt, *PyExc_RuntimeError, *PyExc_TimeoutError;
extern PyObject *PyExc_TypeError, *PyExc_ValueError;
int PyErr_CheckSignals(void);
void PyErr_Clear(void);
PyObject *PyErr_Format(PyObject *, const char *, ...);
PyObject *PyErr_NoMemory(void);
PyObject *PyErr_Occurred(void);
void PyErr_SetString(PyObject *, const char *);
int Py_EnterRecursiveCall(const char *);
void Py_LeaveRecursiveCall(void);

/* Numbers */

#define PyLong_Check(object) ((Py_TYPE(object)->tp_flags & Py_TPFLAGS_LONG_SUBCLASS) != 0)

double PyFloat_AsDouble(PyObject *);
long PyLong_AsLong(PyObject *);
size_t PyLong_AsSize_t(PyObject *);
unsigned long PyLong_AsUnsignedLong(PyObject *);
unsigned long long PyLong_AsUnsignedLongLongMask(PyObject *);
PyObject *PyLong_FromLong(long);
PyObject *PyLong_FromSize_t(size_t);
PyObject *PyLong_FromSsize_t(Py_ssize_t);
PyObject *PyLong_FromString(const char *, char **, int);
PyObject *PyLong_FromUnicodeObject(PyObject *, int);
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
#define PyBytes_CheckExact(object) (Py_TYPE(object) == &PyBytes_Type)
#define PyBytes_AS_STRING PyBytes_AsString
#define PyBytes_GET_SIZE PyBytes_Size

char *PyBytes_AsString(PyObject *);
int PyBytes_AsStringAndSize(PyObject *, char **, Py_ssize_t *);
Py_ssize_t PyBytes_Size(PyObject *);
PyObject *PyBytes_FromObject(PyObject *);
PyObject *PyBytes_FromString(const char *);
PyObject *PyBytes_FromStringAndSize(const char *, Py_ssize_t);
int PyObject_GetBuffer(PyObject *, Py_buffer *, int);
int PyBuffer_FillInfo(Py_buffer *, PyObject *, void *, Py_ssize_t, int, int);
void PyBuffer_Release(Py_buffer *);

/* Strings */

typedef uint8_t Py_UCS1;
typedef uint16_t Py_UCS2;
typedef uint32_t Py_UCS4;

enum { PyUnicode_1BYTE_KIND = 1, PyUnicode_2BYTE_KIND = 2, PyUnicode_4BYTE_KIND = 4 };
#define PyUnicode_Check(object) ((Py_TYPE(object)->tp_flags & Py_TPFLAGS_UNICODE_SUBCLASS) != 0)
#define PyUnicode_CheckExact(object) (Py_TYPE(object) == &PyUnicode_Type)
#define PyUnicode_GET_LENGTH PyUnicode_GetLength
#define Py_UNICODE_TOLOWER _PyUnicode_ToLowercase
#define PyUnicode_READY(object) 0
#define PyUnicode_1BYTE_DATA(object) ((Py_UCS1 *)PyUnicode_DATA(object))

Py_UCS4 _PyUnicode_ToLowercase(Py_UCS4);
void *PyUnicode_DATA(PyObject *);
int PyUnicode_KIND(PyObject *);
Py_ssize_t PyUnicode_GetLength(PyObject *);
PyObject *PyUnicode_AsUTF8String(PyObject *);
PyObject *PyUnicode_Join(PyObject *, PyObject *);
PyObject *PyUnicode_Substring(PyObject *, Py_ssize_t, Py_ssize_t);
PyObject *PyUnicode_FromKindAndData(int, const void *, Py_ssize_t);
PyObject *PyUnicode_FromObject(PyObject *);
PyObject *PyUnicode_New(Py_ssize_t, uint32_t);
PyObject *PyUnicode_FromString(const char *);
PyObject *PyUnicode_FromStringAndSize(const char *, Py_ssize_t);
int PyUnicode_CompareWithASCIIString(PyObject *, const char *);

/* Collections */

#define PyDict_Check(object) ((Py_TYPE(object)->tp_flags & Py_TPFLAGS_DICT_SUBCLASS) != 0)
#define PyList_Check(object) ((Py_TYPE(object)->tp_flags & Py_TPFLAGS_LIST_SUBCLASS) != 0)
#define PySlice_Check(object) (Py_TYPE(object) == &PySlice_Type)
#define PyTuple_CheckExact(object) (Py_TYPE(object) == &PyTuple_Type)
#define PyTuple_GET_ITEM PyTuple_GetItem
#define PyTuple_GET_SIZE PyTuple_Size
#define PyTuple_SET_ITEM PyTuple_SetItem

PyObject *PyTuple_New(Py_ssize_t);
PyObject *PyTuple_Pack(Py_ssize_t, ...);
int PyTuple_SetItem(PyObject *, Py_ssize_t, PyObject *);
PyObject *PyTuple_GetItem(PyObject *, Py_ssize_t);
Py_ssize_t PyTuple_Size(PyObject *);
PyObject *PyList_New(Py_ssize_t);
int PyList_Append(PyObject *, PyObject *);
PyObject *PyList_AsTuple(PyObject *);
PyObject *PyList_GetItem(PyObject *, Py_ssize_t);
int PyList_Reverse(PyObject *);
int PyList_SetItem(PyObject *, Py_ssize_t, PyObject *);
Py_ssize_t PyList_Size(PyObject *);
PyObject *PySequence_GetSlice(PyObject *, Py_ssize_t, Py_ssize_t);
int PySlice_GetIndicesEx(PyObject *, Py_ssize_t, Py_ssize_t *, Py_ssize_t *, Py_ssize_t *, Py_ssize_t *);
PyObject *PyMapping_Keys(PyObject *);
PyObject *PyMapping_Values(PyObject *);
PyObject *PyDict_New(void);
int PyDict_Contains(PyObject *, PyObject *);
PyObject *PyDict_Copy(PyObject *);
PyObject *PyDict_GetItem(PyObject *, PyObject *);
int PyDict_SetItem(PyObject *, PyObject *, PyObject *);
int PyDict_SetItemString(PyObject *, const char *, PyObject *);
Py_ssize_t PyDict_Size(PyObject *);
PyObject *PyDict_GetItemString(PyObject *, const char *);
int PyDict_Next(PyObject *, Py_ssize_t *, PyObject **, PyObject **);

/* Threads. A component has only one. */

typedef struct { uint8_t bits; } PyMutex;
typedef struct PyThreadState PyThreadState;

#define PyMutex_Lock(mutex) ((void)(mutex))
#define PyMutex_Unlock(mutex) ((void)(mutex))
#define Py_BEGIN_ALLOW_THREADS {
#define Py_END_ALLOW_THREADS }
#define PyEval_SaveThread() NULL
#define PyEval_RestoreThread(state) ((void)(state))

/* Time. WASI does not measure the time of the processor. Milliseconds do not overflow 32 bits. */

int PyTime_MonotonicRaw(int64_t *);

static inline clock_t milliseconds(void) {
    int64_t nanoseconds;
    PyTime_MonotonicRaw(&nanoseconds);
    return nanoseconds / 1000000;
}

#undef CLOCKS_PER_SEC
#define CLOCKS_PER_SEC 1000
#define clock milliseconds
