SET client_encoding = 'UTF8';
SELECT pg_catalog.set_config('search_path', '', false);
CREATE TABLE public.hearsay_actor_alarms_v1 (
    name text NOT NULL,
    key_hash bytea NOT NULL,
    key text NOT NULL,
    shard integer NOT NULL,
    at bigint NOT NULL,
    failures integer NOT NULL,
    due_at bigint NOT NULL
);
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
COPY public.hearsay_actor_alarms_v1 (name, key_hash, key, shard, at, failures, due_at) FROM stdin;
timers	\\x66472d59fc442905d8d80917816a6afceb92fe5f414fffeafa661e950e89256c	"k1"	2	1799440597315	1	1799440600872
timers	\\x7f07ecf18d22b587d67b90067f42e45280fc3bdcb6546ae8a97893747c7da6fd	"k12"	3	1799440597315	1	1799440600532
timers	\\x982686b1b90a7a705c4a71a9e483d4c21911725fbc0c639edf2717b70baa50da	"k4"	4	1799440597315	1	1799440601098
timers	\\xf53b5b2502630da4962d20c6feb2057db4758b312ab73578bcda27fb9e2d6342	"k18"	4	1799440597315	1	1799440600832
timers	\\x1b599cd0a110d77e7716757366ca623c39fd0a8d1607f319db02b533aeb0ed74	"k17"	6	1799440597315	1	1799440600896
timers	\\x10d54fc9afbb5d2fcea4b0b0bcd1c9f2e726cb2fa82b8f6b08da853230631c43	"k19"	6	1799440597315	1	1799440600688
timers	\\x92976633603c64edd3a9eff43410d8a6da0edf63486d9f3579b0187b27ea96d7	"k15"	7	1799440597315	1	1799440600798
timers	\\xdb8232430b46e437fcee32e8919aed7cd4c01b620e2baa8faf11bf4cc18cced7	"k10"	7	1799440597315	1	1799440600765
timers	\\x8b18cb6161fcdf5a0e0f8db482ffd5d81702a57f8f5193e02e3930f9546c801f	"k7"	4	1799440597315	1	1799440600822
timers	\\x5a0f5ab5b23684d1d92f6b0bee928b7d105f187f04879c804c27a7792624bbf0	"k0"	3	1799440597315	1	1799440601143
timers	\\x59ba3256d223f0d0a00d06330c2a751951e40d24d5dd67505e238e6dfe0ca375	"k8"	2	1799440597315	1	1799440600717
timers	\\x8f44fda96cc2d6b4c7ab2238ffb802023dac0e015c8826203e4c56f477019e94	"k2"	4	1799440597315	1	1799440600637
timers	\\x0f8748be649f8ee4066bb1d7fc1623a228ffe10988f31c82fd045bd3e56a291f	"k5"	4	1799440597315	1	1799440600947
timers	\\x3919b23adec8168bce01b3d5f04eec19cb55ed6c9a1dfceaa9c19f14b8031449	"k14"	1	1799440597315	1	1799440600806
timers	\\x3ab105f33f7551a9819401b8c549875791c06adf12ccd1950f1d38431c458456	"k9"	0	1799440597315	1	1799440600748
timers	\\x42c09dd2fdd24dcfc3ac628cdecfabaef9261391a8b2b7970c38158aa8e2b8c4	"k13"	7	1799440597315	1	1799440601209
timers	\\x402f4cdfc3397f2038a32a754b7d659341615b3bc2b53f563f231a541e691dda	"k6"	0	1799440597315	1	1799440600754
timers	\\xe565403d173a4c60c41f6999ab13a72b7b7295b7995de9a76a48a69a0372e867	"k16"	4	1799440597315	1	1799440600816
timers	\\xfca5f6f00b73f30b5e1bed2a0399c41937bd7cb7e44db8c17ebcaac8a7e11717	"k11"	6	1799440597315	1	1799440600975
timers	\\xb3dd25969862858588ce8b686a45435d7d0c44cf4ca2e4589b15e58b3e5a34fa	"k3"	5	1799440597315	1	1799440600911
\.
COPY public.hearsay_actor_sets_v1 (name, count) FROM stdin;
timers	8
\.
COPY public.hearsay_actor_states_v1 (name, key_hash, key, version, state) FROM stdin;
timers	\\x5a0f5ab5b23684d1d92f6b0bee928b7d105f187f04879c804c27a7792624bbf0	"k0"	1	{}
timers	\\x7f07ecf18d22b587d67b90067f42e45280fc3bdcb6546ae8a97893747c7da6fd	"k12"	1	{}
timers	\\x66472d59fc442905d8d80917816a6afceb92fe5f414fffeafa661e950e89256c	"k1"	1	{}
timers	\\x59ba3256d223f0d0a00d06330c2a751951e40d24d5dd67505e238e6dfe0ca375	"k8"	1	{}
timers	\\x8f44fda96cc2d6b4c7ab2238ffb802023dac0e015c8826203e4c56f477019e94	"k2"	1	{}
timers	\\x982686b1b90a7a705c4a71a9e483d4c21911725fbc0c639edf2717b70baa50da	"k4"	1	{}
timers	\\x0f8748be649f8ee4066bb1d7fc1623a228ffe10988f31c82fd045bd3e56a291f	"k5"	1	{}
timers	\\x8b18cb6161fcdf5a0e0f8db482ffd5d81702a57f8f5193e02e3930f9546c801f	"k7"	1	{}
timers	\\xe565403d173a4c60c41f6999ab13a72b7b7295b7995de9a76a48a69a0372e867	"k16"	1	{}
timers	\\xf53b5b2502630da4962d20c6feb2057db4758b312ab73578bcda27fb9e2d6342	"k18"	1	{}
timers	\\xb3dd25969862858588ce8b686a45435d7d0c44cf4ca2e4589b15e58b3e5a34fa	"k3"	1	{}
timers	\\x402f4cdfc3397f2038a32a754b7d659341615b3bc2b53f563f231a541e691dda	"k6"	1	{}
timers	\\x3ab105f33f7551a9819401b8c549875791c06adf12ccd1950f1d38431c458456	"k9"	1	{}
timers	\\xdb8232430b46e437fcee32e8919aed7cd4c01b620e2baa8faf11bf4cc18cced7	"k10"	1	{}
timers	\\x42c09dd2fdd24dcfc3ac628cdecfabaef9261391a8b2b7970c38158aa8e2b8c4	"k13"	1	{}
timers	\\x92976633603c64edd3a9eff43410d8a6da0edf63486d9f3579b0187b27ea96d7	"k15"	1	{}
timers	\\xfca5f6f00b73f30b5e1bed2a0399c41937bd7cb7e44db8c17ebcaac8a7e11717	"k11"	1	{}
timers	\\x1b599cd0a110d77e7716757366ca623c39fd0a8d1607f319db02b533aeb0ed74	"k17"	1	{}
timers	\\x10d54fc9afbb5d2fcea4b0b0bcd1c9f2e726cb2fa82b8f6b08da853230631c43	"k19"	1	{}
timers	\\x3919b23adec8168bce01b3d5f04eec19cb55ed6c9a1dfceaa9c19f14b8031449	"k14"	1	{}
hearsay.crashes:timers	\\x66472d59fc442905d8d80917816a6afceb92fe5f414fffeafa661e950e89256c	"k1"	1	{"dueAt":1799440600872,"crashes":2}
hearsay.crashes:timers	\\x7f07ecf18d22b587d67b90067f42e45280fc3bdcb6546ae8a97893747c7da6fd	"k12"	1	{"dueAt":1799440600532,"crashes":2}
hearsay.crashes:timers	\\x982686b1b90a7a705c4a71a9e483d4c21911725fbc0c639edf2717b70baa50da	"k4"	1	{"dueAt":1799440601098,"crashes":2}
hearsay.crashes:timers	\\xf53b5b2502630da4962d20c6feb2057db4758b312ab73578bcda27fb9e2d6342	"k18"	1	{"dueAt":1799440600832,"crashes":2}
hearsay.crashes:timers	\\x1b599cd0a110d77e7716757366ca623c39fd0a8d1607f319db02b533aeb0ed74	"k17"	1	{"dueAt":1799440600896,"crashes":2}
hearsay.crashes:timers	\\x10d54fc9afbb5d2fcea4b0b0bcd1c9f2e726cb2fa82b8f6b08da853230631c43	"k19"	1	{"dueAt":1799440600688,"crashes":2}
hearsay.crashes:timers	\\x92976633603c64edd3a9eff43410d8a6da0edf63486d9f3579b0187b27ea96d7	"k15"	1	{"dueAt":1799440600798,"crashes":2}
hearsay.crashes:timers	\\xdb8232430b46e437fcee32e8919aed7cd4c01b620e2baa8faf11bf4cc18cced7	"k10"	1	{"dueAt":1799440600765,"crashes":2}
hearsay.crashes:timers	\\x8b18cb6161fcdf5a0e0f8db482ffd5d81702a57f8f5193e02e3930f9546c801f	"k7"	1	{"dueAt":1799440600822,"crashes":2}
hearsay.crashes:timers	\\x5a0f5ab5b23684d1d92f6b0bee928b7d105f187f04879c804c27a7792624bbf0	"k0"	1	{"dueAt":1799440601143,"crashes":2}
hearsay.crashes:timers	\\x59ba3256d223f0d0a00d06330c2a751951e40d24d5dd67505e238e6dfe0ca375	"k8"	1	{"dueAt":1799440600717,"crashes":2}
hearsay.crashes:timers	\\x8f44fda96cc2d6b4c7ab2238ffb802023dac0e015c8826203e4c56f477019e94	"k2"	1	{"dueAt":1799440600637,"crashes":2}
hearsay.crashes:timers	\\x0f8748be649f8ee4066bb1d7fc1623a228ffe10988f31c82fd045bd3e56a291f	"k5"	1	{"dueAt":1799440600947,"crashes":2}
hearsay.crashes:timers	\\x3919b23adec8168bce01b3d5f04eec19cb55ed6c9a1dfceaa9c19f14b8031449	"k14"	1	{"dueAt":1799440600806,"crashes":2}
hearsay.crashes:timers	\\x3ab105f33f7551a9819401b8c549875791c06adf12ccd1950f1d38431c458456	"k9"	1	{"dueAt":1799440600748,"crashes":2}
hearsay.crashes:timers	\\x42c09dd2fdd24dcfc3ac628cdecfabaef9261391a8b2b7970c38158aa8e2b8c4	"k13"	1	{"dueAt":1799440601209,"crashes":2}
hearsay.crashes:timers	\\x402f4cdfc3397f2038a32a754b7d659341615b3bc2b53f563f231a541e691dda	"k6"	1	{"dueAt":1799440600754,"crashes":2}
hearsay.crashes:timers	\\xe565403d173a4c60c41f6999ab13a72b7b7295b7995de9a76a48a69a0372e867	"k16"	1	{"dueAt":1799440600816,"crashes":2}
hearsay.crashes:timers	\\xfca5f6f00b73f30b5e1bed2a0399c41937bd7cb7e44db8c17ebcaac8a7e11717	"k11"	1	{"dueAt":1799440600975,"crashes":2}
hearsay.crashes:timers	\\xb3dd25969862858588ce8b686a45435d7d0c44cf4ca2e4589b15e58b3e5a34fa	"k3"	1	{"dueAt":1799440600911,"crashes":2}
\.
COPY public.hearsay_actor_tokens_v1 (name, shard, token) FROM stdin;
timers	-1	1582810443
timers	2	2
timers	3	2
timers	4	2
timers	6	2
timers	7	2
timers	1	2
timers	0	4
timers	5	2
\.
ALTER TABLE ONLY public.hearsay_actor_alarms_v1
    ADD CONSTRAINT hearsay_actor_alarms_v1_pkey PRIMARY KEY (key_hash, name);
ALTER TABLE ONLY public.hearsay_actor_alarms_v1
    ADD CONSTRAINT hearsay_actor_alarms_v1_shard_name_due_at_key_hash_key UNIQUE (shard, name, due_at, key_hash);
ALTER TABLE ONLY public.hearsay_actor_sets_v1
    ADD CONSTRAINT hearsay_actor_sets_v1_pkey PRIMARY KEY (name);
ALTER TABLE ONLY public.hearsay_actor_states_v1
    ADD CONSTRAINT hearsay_actor_states_v1_pkey PRIMARY KEY (name, key_hash);
ALTER TABLE ONLY public.hearsay_actor_tokens_v1
    ADD CONSTRAINT hearsay_actor_tokens_v1_pkey PRIMARY KEY (name, shard);
