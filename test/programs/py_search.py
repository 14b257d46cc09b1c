from pylib import *
import struct
from redis.commands.search import reducers
from redis.commands.search.aggregation import AggregateRequest
from redis.commands.search.field import NumericField, TagField, TextField, VectorField
from redis.commands.search.query import Query
IS_OLD = redis.VERSION[0] < 6
if IS_OLD: from redis.commands.search.indexDefinition import IndexDefinition, IndexType
else: from redis.commands.search.index_definition import IndexDefinition, IndexType
def same(actual, expected): assert actual == expected, f'{actual!r} is not {expected!r}'
def documents(j, key):
    assert j.set(key, '$', {'name': 'Zoë', 'age': 30, 'pets': ['cat']}); assert not j.set(key, '$', {}, nx=True)
    same(j.numincrby(key, '$.age', 1.5), [31.5]); same(j.arrappend(key, '$.pets', 'dog'), [2]); same(j.arrlen(key, '.pets'), 2)
    same(j.mget([key, f'{key}:none'], '$.name'), [['Zoë'], None]); same(j.delete(key, '$.name'), 1)
    same(j.get(key), {'age': 31.5, 'pets': ['cat', 'dog']})
def searches(r, name, protocol):
    ft = r.ft(name)
    # redis-py parses replies of RESP2, and hands on those of RESP3 as they come.
    def found(query, field, **params):
        reply = ft.search(query, params or None)
        if protocol == 2: return [(doc.id, getattr(doc, field)) for doc in reply.docs]
        return [(doc['id'], doc['extra_attributes'][field]) for doc in reply['results']]
    vector = VectorField('$.v', 'FLAT', {'TYPE': 'FLOAT32', 'DIM': 2, 'DISTANCE_METRIC': 'L2'}, as_name='v')
    fields = [TextField('$.text', as_name='text'), TagField('$.kind', as_name='kind'), NumericField('$.n', as_name='n'), vector]
    ft.create_index(fields, definition=IndexDefinition(prefix=[f'{name}:'], index_type=IndexType.JSON))
    for n, text in enumerate(['running dogs', 'sleeping cats', 'a dog runs']):
        r.json().set(f'{name}:{n}', '$', {'text': text, 'kind': 'cat' if n == 1 else 'dog', 'n': n, 'v': [n, 0]})
    same(found(Query('@text:run').sort_by('n', asc=False).return_fields('text'), 'text'), [(f'{name}:2', 'a dog runs'), (f'{name}:0', 'running dogs')])
    nearest = Query('@kind:{dog}=>[KNN 1 @v $v AS distance]').return_fields('distance').dialect(2)
    same(found(nearest, 'distance', v=struct.pack('<2f', 1.5, 0)), [(f'{name}:2', '0.25')])
    groups = ft.aggregate(AggregateRequest('@kind:{dog}').group_by('@kind', reducers.count().alias('count')))
    if protocol == 2: same(groups.rows, [['kind', 'dog', 'count', '2']])
    else: same([row['extra_attributes'] for row in groups['results']], [{'kind': 'dog', 'count': '2'}])
    same(int(ft.info()['num_docs']), 3)
    # Old releases drop an index with the deprecated FT.DROP, which Holdfast lacks.
    if IS_OLD: r.execute_command('FT.DROPINDEX', name, 'DD')
    else: ft.dropindex(delete_documents=True)
    same(r.keys(f'{name}:*'), [])
def body():
    for protocol in [2] if IS_OLD else [2, 3]:
        r = connect() if IS_OLD else connect(protocol=protocol)
        documents(r.json(), f'{ID}:person{protocol}'); searches(r, f'{ID}:notes{protocol}', protocol)
    return redis.__version__
program('redis-py json and ft', body)
