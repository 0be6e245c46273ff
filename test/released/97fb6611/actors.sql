SET client_encoding = 'UTF8';
SELECT pg_catalog.set_config('search_path', '', false);
CREATE TABLE public.hearsay_actor_sets_v1 (
    name text NOT NULL,
    count integer NOT NULL
);
CREATE TABLE public.hearsay_actor_states_v1 (
    name text NOT NULL,
    key_hash bytea NOT NULL,
    key text NOT NULL,
    version integer NOT NULL,
    state text NOT NULL
);
CREATE TABLE public.hearsay_actor_tokens_v1 (
    name text NOT NULL,
    shard integer NOT NULL,
    token bigint NOT NULL
);
COPY public.hearsay_actor_sets_v1 (name, count) FROM stdin;
notes	4
\.
COPY public.hearsay_actor_states_v1 (name, key_hash, key, version, state) FROM stdin;
notes	\\x12ae32cb1ec02d01eda3581b127c1fee3b0dc53572ed6baf239721a03d82e126	""	1	{"writes":1,"value":{"z":"","a":[1.5,null,true]}}
notes	\\x59c3c05f8b42a01b4aca493f9bf39823bf37df53e2c565bacf7b72735ea5eebd	"köln 🙂"	1	{"writes":1,"value":{"z":"köln 🙂","a":[1.5,null,true]}}
notes	\\x700cf003be0dfd57aaa87cc6509e3e05c0e580490c3a81f13e4648218cf3a3bc	"tab\\tline\\n\\"quote\\" \\\\ \\u0000"	1	{"writes":1,"value":{"z":"tab\\tline\\n\\"quote\\" \\\\ \\u0000","a":[1.5,null,true]}}
notes	\\x2ef39d7e532783c70326bd1414557d41c30b77c9a5293288de1df7eb67575ffc	"\\ud83d"	1	{"writes":1,"value":{"z":"\\ud83d","a":[1.5,null,true]}}
notes	\\xa17f6c06983d020fdbae003eaa4a210f306eac0b29f446eb56b56f591f3af79c	"kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk"	1	{"writes":1,"value":{"z":"kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk","a":[1.5,null,true]}}
notes	\\x945603a8f587786b463c3f94fce115c0fae88fac2728cc96ddf5981cf7f61741	"plain"	1	{"writes":2,"value":{"z":"plain","a":[1.5,null,true]}}
\.
COPY public.hearsay_actor_tokens_v1 (name, shard, token) FROM stdin;
notes	-1	239545430
notes	3	1
notes	0	2
notes	2	1
\.
ALTER TABLE ONLY public.hearsay_actor_sets_v1
    ADD CONSTRAINT hearsay_actor_sets_v1_pkey PRIMARY KEY (name);
ALTER TABLE ONLY public.hearsay_actor_states_v1
    ADD CONSTRAINT hearsay_actor_states_v1_pkey PRIMARY KEY (name, key_hash);
ALTER TABLE ONLY public.hearsay_actor_tokens_v1
    ADD CONSTRAINT hearsay_actor_tokens_v1_pkey PRIMARY KEY (name, shard);
