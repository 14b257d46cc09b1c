"""Stopwords that redisvl takes out of its queries."""


def words(language):
    return {"english": "a an and are as at be but by for in is it of on or that the to was with".split()}[language]
