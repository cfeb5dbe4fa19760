// Ranks the pages of the appendix last: their tables mention nearly every term, and explain few. mdBook has no setting
// for that, so this wraps its search library. build.py puts the definition of APPENDIX in front.
{
  const search = elasticlunr.Index.prototype.search;
  const isInAppendix = (result) => APPENDIX.includes(window.search.doc_urls[result.ref].split(".html")[0]);
  elasticlunr.Index.prototype.search = function (...query) {
    return search.apply(this, query).sort((a, b) => isInAppendix(a) - isInAppendix(b));
  };
}
